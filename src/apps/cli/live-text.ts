import type { Terminal } from "./context.ts";
import { styleForTerminal } from "./table.ts";

export class RedrawnText {
  readonly #terminal: Terminal;
  #lineCount = 0;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** @param text the first line is a heading; text that does not fit the terminal is truncated */
  show(text: string): void {
    const { rows, columns } = this.#terminal.size() ?? { rows: 24, columns: 80 };
    // Reserve the last row for the cursor.
    const lines = text
      .trimEnd()
      .split("\n")
      .slice(0, Math.max(1, rows - 1));
    const [heading = "", ...others] = lines.map((line) => line.slice(0, columns));
    const first = this.#terminal.hasColours ? styleForTerminal("bold", heading) : heading;
    // Move the cursor to the first line of the previous text, then erase to the end of the screen.
    const back = this.#lineCount === 0 ? "" : `\u001b[${this.#lineCount}A\r\u001b[J`;
    this.#terminal.out(`${back}${[first, ...others].join("\n")}\n`);
    this.#lineCount = lines.length;
  }
}
