import { timeoutStepMs } from "../../shared/core/peer-timeout.ts";

/** Node's timers accept up to 31 bits of milliseconds, and fire immediately for a longer delay. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/**
 * A reusable timer for one connection. Restarting usually only reads the clock, and stopping only sets a flag. Pauses
 * of this process do not count towards the delay; see `timeoutStepMs`.
 */
export class LazyTimer {
  readonly #task: () => void;
  #timer: NodeJS.Timeout | undefined;
  #delayMs = 0;
  #step = 0;
  #stepMs = 0;
  #isRunning = false;
  /** Whether Node's timer has yet to fire. */
  #isPending = false;
  /** When the first step ends, if `start` reused Node's running timer instead of resetting it. Otherwise 0. */
  #postponedToMs = 0;

  constructor(task: () => void) {
    this.#task = task;
  }

  /** The delay that has elapsed by the end of the current timer step, excluding pauses of this process. */
  get begunMs(): number {
    let totalMs = 0;
    for (let step = 0; step < this.#step; step++)
      totalMs += timeoutStepMs(this.#delayMs, step) ?? 0;
    return totalMs;
  }

  /** Runs the task after `delayMs`, unless `stop` or `start` is called before. Delays above 24 days never end. */
  start(delayMs: number): void {
    if (delayMs > MAX_TIMER_MS) {
      this.stop();
      return;
    }
    this.#isRunning = true;
    // Rounding makes most fractional delays equal, so Node's timer can be reused.
    this.#delayMs = Math.max(1, Math.round(delayMs));
    this.#step = 1;
    const stepMs = timeoutStepMs(this.#delayMs, 0) ?? this.#delayMs;
    // Moving Node's timer costs more than letting it fire early and then waiting for the rest.
    if (this.#isPending && this.#stepMs <= stepMs) this.#postponedToMs = performance.now() + stepMs;
    else this.#wait(stepMs);
  }

  /** Starts the previous delay again, unless `end` was called. */
  restart(): void {
    if (this.#timer !== undefined) this.start(this.#delayMs);
  }

  stop(): void {
    this.#isRunning = false;
  }

  /** Stops the timer and releases it until the next `start`. */
  end(): void {
    this.#isRunning = false;
    this.#isPending = false;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Starts the next step of the delay, or runs the task after the last step. */
  fire(): void {
    this.#isPending = false;
    if (!this.#isRunning) return;
    const restMs = Math.ceil(this.#postponedToMs - performance.now());
    const stepMs = restMs > 0 ? restMs : timeoutStepMs(this.#delayMs, this.#step++);
    if (stepMs === undefined) {
      this.#isRunning = false;
      this.#task();
    } else this.#wait(stepMs);
  }

  #wait(stepMs: number): void {
    this.#isPending = true;
    this.#postponedToMs = 0;
    if (this.#timer !== undefined && stepMs === this.#stepMs) this.#timer.refresh();
    else {
      clearTimeout(this.#timer);
      this.#stepMs = stepMs;
      this.#timer = setTimeout(run, stepMs, this);
    }
  }
}

function run(timer: LazyTimer): void {
  timer.fire();
}
