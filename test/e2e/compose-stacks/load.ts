import { join } from "node:path";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { type Engine, HOST_ADDRESS } from "./engine.ts";

/** One second of load, which also reaches every replica. */
const STEADY_RESPONSES = 5;

/** A request. Only `startMs` is set until it ends. */
export interface Exchange {
  readonly startMs: number;
  readonly endMs?: number;
  readonly status?: number;
  readonly body?: string;
}

/** A successful response of application.py. */
interface Answer {
  readonly release: string;
  readonly hops: readonly { readonly who: string; readonly peer: string | null }[];
}

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Open-loop load on one published port, from outside the host. */
export class Load {
  readonly #process: RunningProcess;
  readonly #exchanges = new Map<number, Exchange>();

  constructor(engine: Engine, port: number) {
    const program = join(import.meta.dirname, "load-main.ts");
    this.#process = new RunningProcess("nsenter", [
      engine.enterOutside,
      process.execPath,
      program,
      `http://${HOST_ADDRESS}:${port}/`,
    ]);
  }

  async stop(): Promise<void> {
    await this.#process.end();
  }

  answers(): Answer[] {
    return this.#read().filter(isSuccess).map(answerOf);
  }

  /** Whether this release answered the latest requests, all of which started after `sinceMs`. The very last may still be in flight. */
  isSteady(sinceMs: number, release: string): boolean {
    const latest = this.#read()
      .filter(({ startMs }) => startMs >= sinceMs)
      .slice(-STEADY_RESPONSES - 1, -1);
    return (
      latest.length === STEADY_RESPONSES &&
      latest.every((one) => isSuccess(one) && answerOf(one).release === release)
    );
  }

  /** The longest time without a successful response. */
  outageMs({ fromMs, untilMs }: Period): number {
    const successes = this.#read()
      .filter(isSuccess)
      .map(({ endMs = 0 }) => endMs);
    const times = [...successes.filter((ms) => ms > fromMs && ms < untilMs), untilMs].sort(
      (a, b) => a - b,
    );
    return Math.max(...times.map((ms, index) => ms - (times[index - 1] ?? fromMs)));
  }

  /** The period's requests that failed or are still unanswered, except the very last request. */
  failures({ fromMs, untilMs }: Period): Exchange[] {
    return this.#read()
      .slice(0, -1)
      .filter((one) => one.startMs >= fromMs && one.startMs < untilMs && !isSuccess(one));
  }

  #read(): Exchange[] {
    const lines = this.#process.stdout.split("\n");
    this.#process.stdout = lines.pop() ?? "";
    for (const line of lines) {
      const exchange: Exchange = JSON.parse(line);
      this.#exchanges.set(exchange.startMs, exchange);
    }
    return [...this.#exchanges.values()];
  }
}

function isSuccess({ status }: Exchange): boolean {
  return status === 200;
}

function answerOf({ body = "" }: Exchange): Answer {
  return JSON.parse(body);
}
