import type { Clock } from "../timing/clock.ts";

/** The number of log lines buffered while in the background. Older lines are dropped. */
const MAX_HELD = 100;

/** How often to check for a return to the foreground. Short enough to seem immediate after `fg`. */
const POLL_MS = 500;

export interface TerminalBufferOptions {
  readonly clock: Clock;
  readonly isInForeground: () => boolean;
  readonly write: (text: string) => void;
}

/**
 * Log lines for a shared terminal. A program in the background (`weir agent &`) would write into the output
 * of other commands, so it holds its routine lines back until it is in the foreground again.
 */
export class TerminalLogBuffer {
  readonly #options: TerminalBufferOptions;
  #held: string[] = [];
  #droppedCount = 0;
  #isWaiting = false;

  constructor(options: TerminalBufferOptions) {
    this.#options = options;
  }

  /** @param isUrgent writes the line immediately, even in the background */
  write(line: string, isUrgent = false): void {
    if (isUrgent) {
      this.#options.write(`${line}\n`);
      return;
    }
    this.#held.push(line);
    if (this.#held.length > MAX_HELD) {
      this.#held.shift();
      this.#droppedCount++;
    }
    if (!this.#isWaiting) this.#poll();
  }

  /** Writes the buffered lines immediately, for example before an exit with an error. */
  flush(): void {
    const dropped = this.#droppedCount === 0 ? [] : [`(${this.#droppedCount} earlier lines)`];
    const lines = [...dropped, ...this.#held];
    this.#held = [];
    this.#droppedCount = 0;
    if (lines.length > 0) this.#options.write(`${lines.join("\n")}\n`);
  }

  #poll(): void {
    const { clock, isInForeground } = this.#options;
    this.#isWaiting = !isInForeground();
    if (this.#isWaiting) clock.after(POLL_MS, () => this.#poll());
    else this.flush();
  }
}
