import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { type Column, formatTable, printable } from "./table.ts";

interface Fruit {
  readonly name: string;
  readonly count: number;
}

const COLUMNS: readonly Column<Fruit>[] = [
  { title: "NAME", text: ({ name }) => name },
  { title: "COUNT", text: ({ count }) => String(count), isNumeric: true },
  { title: "NOTE", text: ({ count }) => (count > 9 ? "many" : "") },
];

const FRUITS = [
  { name: "fig", count: 3 },
  { name: "blackberry", count: 120_000 },
];

test("table columns fit their widest cell, and numbers are right-aligned", () => {
  expect(formatTable(COLUMNS, FRUITS, false)).toBe(
    ["NAME         COUNT  NOTE", "fig              3  -", "blackberry  120000  many", ""].join(
      "\n",
    ),
  );
});

test("colours do not change a table's text", () => {
  const plain = formatTable(COLUMNS, FRUITS, false);
  const coloured = formatTable(COLUMNS, FRUITS, true);
  expect(coloured).not.toBe(plain);
  expect(stripVTControlCharacters(coloured)).toBe(plain);
});

test("a table without rows prints only the heading", () => {
  expect(formatTable(COLUMNS, [], false)).toBe("NAME  COUNT  NOTE\n");
});

test("control characters in table cells are replaced", () => {
  expect(printable("a\u001b[2Jb\u0007c\nd\u009be")).toBe("a?[2Jb?c?d?e");
  const cell = formatTable(COLUMNS, [{ name: "\u001b[31mred", count: 1 }], false);
  expect(cell).toContain("?[31mred");
});
