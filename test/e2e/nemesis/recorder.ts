import { setTimeout as delay } from "node:timers/promises";
import { LoadLoop, type Send } from "../../support/load/load-loop.ts";
import type { Stage } from "../harness/stage.ts";
import { emptyHistory, type TimeSpan } from "./history.ts";

/** The threshold for recording a stall. A shorter delay exceeds no client or health check timeout. */
const STALL_MS = 1_500;

/** The clock and the history of a run, and the loops that fill it. */
export class HistoryRecorder {
  readonly history = emptyHistory();
  /** The wall-clock time at time 0, for correlating the history with the logs. */
  readonly startedAt = new Date();
  readonly #startedMs = performance.now();
  readonly #end = new AbortController();
  readonly #errors: unknown[] = [];
  readonly #loads: LoadLoop[] = [];

  constructor(stage: Stage) {
    stage.onClose(() => this.end() as undefined);
    let startMs = 0;
    this.repeat(100, () => {
      const endMs = this.nowMs();
      if (endMs - startMs > STALL_MS) this.history.stalls.push({ startMs, endMs });
      startMs = endMs;
      return undefined;
    });
  }

  get isOver(): boolean {
    return this.#end.signal.aborted;
  }

  nowMs(): number {
    return Math.round(performance.now() - this.#startedMs);
  }

  /** @returns the result of `action`, with its start and end times */
  async timed<T extends object>(action: () => Promise<T>): Promise<T & TimeSpan> {
    const startMs = this.nowMs();
    const result = await action();
    return { ...result, startMs, endMs: this.nowMs() };
  }

  /** Records whether a step of a recovery works. The run continues in either case. */
  async recovery(name: string, step: () => Promise<void>): Promise<void> {
    const outcome = await this.timed(() =>
      step().then(
        () => ({}),
        ({ message, cause }: Error) => ({ failure: cause ? `${message}: ${cause}` : message }),
      ),
    );
    this.history.recoveries.push({ name, ...outcome });
  }

  /** Repeats `step` with a pause in between, until the run ends or `step` returns `false`. */
  repeat(pauseMs: number, step: () => Promise<unknown> | undefined): void {
    const loop = async () => {
      while (!this.isOver && (await step()) !== false) await delay(pauseMs);
    };
    this.background(loop());
  }

  /** Sends an open-loop load until the run ends. `send` records a failed request itself; if it rejects, the run fails. */
  load(everyMs: number, send: Send<unknown>): void {
    const load = new LoadLoop({ everyMs }, send);
    this.#loads.push(load);
    if (this.isOver) void load.stop();
  }

  /** Tracks a background task. If the task rejects, the run fails at its end. */
  background(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#errors.push(error));
  }

  /** @throws the first error of a background task, because the history is then incomplete */
  assertSound(): void {
    if (this.#errors.length > 0) throw this.#errors[0];
    const [failure] = this.#loads.flatMap(({ failures }) => failures);
    if (failure !== undefined) throw new Error(failure);
  }

  end(): void {
    this.#end.abort();
    for (const load of this.#loads) void load.stop();
  }
}
