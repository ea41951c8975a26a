import { setTimeout as delay } from "node:timers/promises";
import type { Stage } from "../harness/stage.ts";
import { emptyHistory, type Span } from "./history.ts";

/** A shorter delay exceeds no timeout of a client or a check. */
const STALL_MS = 1_500;

/** The clock and the history of a run, and the loops that fill it. */
export class Recorder {
  readonly history = emptyHistory();
  /** The wall clock at time 0, to find a moment in the logs. */
  readonly startedAt = new Date();
  readonly #startedMs = performance.now();
  readonly #end = new AbortController();
  readonly #errors: unknown[] = [];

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

  /** @returns what `action` does, with the time that it took */
  async timed<T extends object>(action: () => Promise<T>): Promise<T & Span> {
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

  /** Runs `step` again and again, with a pause between, until the run ends or `step` returns `false`. */
  repeat(pauseMs: number, step: () => Promise<unknown> | undefined): void {
    const loop = async () => {
      while (!this.isOver && (await step()) !== false) await delay(pauseMs);
    };
    this.background(loop());
  }

  /** An error of that work fails the run at its end. */
  background(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#errors.push(error));
  }

  /** @throws the first error of a loop: a run that stopped looking proves nothing */
  assertSound(): void {
    if (this.#errors.length > 0) throw this.#errors[0];
  }

  end(): void {
    this.#end.abort();
  }
}
