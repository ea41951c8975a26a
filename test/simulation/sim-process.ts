import type { Clock } from "../../src/shared/timing/clock.ts";
import type { SimTimeline } from "./timeline.ts";

/** The arbitrary wall-clock time at which a simulation starts, in milliseconds since 1970. */
export const WALL_START_MS = 1_700_000_000_000;

/** A pending timer or message. `task` is cleared once it has run or was cancelled. */
interface Due {
  task: (() => void) | undefined;
}

/**
 * A simulated process, through which all of its timers and messages pass. A killed process runs nothing. A paused
 * process queues its tasks, and resumes with timers before messages, like Node's event loop.
 */
export class SimProcess {
  readonly name: string;
  readonly clock: Clock;
  readonly #timeline: SimTimeline;
  #isAlive = true;
  #isPaused = false;
  #timers: Due[] = [];
  #messages: Due[] = [];

  /** @param wallStepMs returns the offset of the machine's wall clock, which may jump while the process runs */
  constructor(name: string, timeline: SimTimeline, wallStepMs: () => number) {
    this.name = name;
    this.#timeline = timeline;
    const bootedAtMs = timeline.nowMs - 1_000;
    this.clock = {
      nowMs: () => timeline.nowMs - bootedAtMs,
      wallMs: () => WALL_START_MS + timeline.nowMs + wallStepMs(),
      after: (delayMs, task) => this.#after(delayMs, task),
    };
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** False while the process is paused or dead. */
  get isRunning(): boolean {
    return this.#isAlive && !this.#isPaused;
  }

  /** Runs a task for an incoming message. The task is queued if the process is paused, and dropped if it is dead. */
  run(task: () => void): void {
    if (!this.#isAlive) return;
    if (this.#isPaused) this.#messages.push({ task });
    else task();
  }

  kill(): void {
    this.#isAlive = false;
    this.#timers = [];
    this.#messages = [];
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    const waiting = [...this.#timers, ...this.#messages];
    this.#timers = [];
    this.#messages = [];
    for (const due of waiting) this.#timeline.after(0, () => this.#runDue(due));
  }

  #after(delayMs: number, task: () => void): () => void {
    const due: Due = { task };
    const cancel = this.#timeline.after(delayMs, () => {
      if (!this.#isAlive) return;
      if (this.#isPaused) this.#timers.push(due);
      else this.#runDue(due);
    });
    return () => {
      cancel();
      due.task = undefined;
    };
  }

  #runDue(due: Due): void {
    if (!this.#isAlive || due.task === undefined) return;
    if (this.#isPaused) {
      this.#timers.push(due);
      return;
    }
    const { task } = due;
    due.task = undefined;
    task();
  }
}
