import { styleText } from "node:util";

/** Numeric columns are right-aligned. */
export interface Column<Row> {
  readonly title: string;
  readonly text: (row: Row) => string;
  readonly isNumeric?: boolean;
}

const GAP = "  ";

/** Characters that a terminal would interpret. Table cells contain labels from other programs. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point.
const CONTROL_CHARACTERS = /[\u0000-\u001f\u007f-\u009f]/g;

/** Formats rows below a heading, each column as wide as its widest cell; ends with a line break. */
export function formatTable<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  hasColours: boolean,
): string {
  const titles = columns.map(({ title }) => title);
  const cells = rows.map((row) => columns.map(({ text }) => printable(text(row)) || "-"));
  const widths = titles.map((title, index) =>
    cells.reduce((width, line) => Math.max(width, (line[index] ?? "").length), title.length),
  );
  const format = (line: readonly string[]): string =>
    line
      .map((cell, index) => {
        const width = widths[index] ?? 0;
        return columns[index]?.isNumeric ? cell.padStart(width) : cell.padEnd(width);
      })
      .join(GAP)
      .trimEnd();
  const heading = format(titles);
  const lines = [hasColours ? styleForTerminal("bold", heading) : heading, ...cells.map(format)];
  return `${lines.join("\n")}\n`;
}

/** Replaces control characters, so that the text cannot control the terminal. */
export function printable(text: string): string {
  return text.replace(CONTROL_CHARACTERS, "?");
}

/** The caller must first check that the terminal supports colours. */
export function styleForTerminal(
  format: "bold" | "red" | "green" | "yellow",
  text: string,
): string {
  return styleText(format, text, { validateStream: false });
}
