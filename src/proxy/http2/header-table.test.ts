import { expect, test } from "vitest";
import { classifyFieldName } from "./field-names.ts";
import { HeaderTable } from "./header-table.ts";

/** Adds an entry of `size` bytes, including its one-byte name and the overhead. */
function add(table: HeaderTable, name: string, size: number): void {
  table.add(classifyFieldName(name), "x".repeat(size - 33));
}

function names(table: HeaderTable): string {
  let text = "";
  for (let index = 1; table.at(index) !== undefined; index++) text += table.at(index)?.name.text;
  return text;
}

test("the dynamic table lists the latest field first, and evicts the oldest", () => {
  const table = new HeaderTable();
  for (const name of ["a", "b", "c", "d"]) add(table, name, 1_024);
  expect(names(table)).toBe("dcba");
  add(table, "e", 33);
  expect(names(table)).toBe("edcb");
  add(table, "f", 2_049);
  expect(names(table)).toBe("fed");
});

test("a field that is larger than the dynamic table empties the table", () => {
  const table = new HeaderTable();
  add(table, "a", 100);
  add(table, "b", 4_097);
  expect(names(table)).toBe("");
  add(table, "c", 4_096);
  expect(names(table)).toBe("c");
});

test("shrinking the dynamic table evicts entries, and growing it does not restore them", () => {
  const table = new HeaderTable();
  for (const name of ["a", "b", "c"]) add(table, name, 100);
  expect(table.resize(299)).toBe(true);
  expect(names(table)).toBe("cb");
  expect(table.resize(0)).toBe(true);
  expect(table.isKept).toBe(false);
  expect(table.resize(4_096)).toBe(true);
  expect(names(table)).toBe("");
  expect(table.resize(4_097)).toBe(false);
});
