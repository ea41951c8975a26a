import type { Clock } from "../../../src/shared/timing/clock.ts";

/** Time that moves only when a test advances it. Due tasks run in order of their deadlines. */
export class FakeClock implements Clock {
  #nowMs = 0;
  /** Sorted by deadline, and then by creation. */
  readonly #tasks: { dueMs: number; task: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  /** Wall time advances with monotonic time, from an arbitrary start. */
  wallMs(): number {
    return 1_700_000_000_000 + this.#nowMs + this.wallStepMs;
  }

  /** An offset that is added to the wall clock, but not to monotonic time. */
  wallStepMs = 0;

  after(delayMs: number, task: () => void): () => void {
    const entry = { dueMs: this.#nowMs + delayMs, task };
    const tasks = this.#tasks;
    // A task without a valid deadline never runs, and must not block the others.
    if (!Number.isNaN(entry.dueMs))
      tasks.splice(tasks.findLastIndex(({ dueMs }) => dueMs <= entry.dueMs) + 1, 0, entry);
    return () => {
      const at = tasks.indexOf(entry);
      if (at >= 0) tasks.splice(at, 1);
    };
  }

  /** Lets time pass without running a task, as SIGSTOP does. The overdue tasks run at the next `advance`. */
  pause(forMs: number): void {
    this.#nowMs += forMs;
    for (const entry of this.#tasks) entry.dueMs = Math.max(entry.dueMs, this.#nowMs);
  }

  advance(byMs: number): void {
    const untilMs = this.#nowMs + byMs;
    for (let next = this.#tasks[0]; next && next.dueMs <= untilMs; next = this.#tasks[0]) {
      this.#tasks.shift();
      this.#nowMs = next.dueMs;
      next.task();
    }
    this.#nowMs = untilMs;
  }
}
