import type { Clock } from "../../shared/timing/clock.ts";
import type { AgentTapRequest, AgentTapResponse } from "../../telemetry/core/tap/tap.ts";
import type { Watcher } from "./watcher.ts";

interface Asked {
  readonly watcher: Watcher;
  readonly end: (answer: AgentTapResponse | undefined) => void;
}

export class PendingTapQuestions {
  readonly #clock: Clock;
  readonly #asked = new Map<number, Asked>();
  #lastNumber = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns `undefined` when no answer comes in time */
  ask(
    watcher: Watcher,
    question: Omit<AgentTapRequest, "number">,
    timeoutMs: number,
  ): Promise<AgentTapResponse | undefined> {
    // Give up at once if the stream is under backpressure, because polls are not queued.
    if (!watcher.isWritable) return Promise.resolve(undefined);
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const number = this.#lastNumber;
    return new Promise((resolve) => {
      const end = (answer: AgentTapResponse | undefined): void => {
        cancel();
        this.#asked.delete(number);
        resolve(answer);
      };
      const cancel = this.#clock.after(timeoutMs, () => end(undefined));
      this.#asked.set(number, { watcher, end });
      watcher.sink.tap?.({ ...question, number });
    });
  }

  /** Delivers an agent's response to a tap poll. Drops a late response, and one from the wrong stream. */
  answered(watcher: Watcher, answer: AgentTapResponse): void {
    const asked = this.#asked.get(answer.number);
    if (asked?.watcher === watcher) asked.end(answer);
  }
}
