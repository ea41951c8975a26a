import { existsSync, globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ALL_FAULTS } from "../../simulation/features/all.ts";
import { repositoryFile } from "./text-fences.ts";

/** The fault ids in docs/reference/guarantees.md. test/faults.md must name existing tests for each fault. */

const WANTED = [
  ...["A1", "A2", "A3", "A4", "A5", "A6", "A7", "A8", "A10"],
  ...Array.from({ length: 16 }, (_, i) => `B${i + 1}`),
  ...Array.from({ length: 10 }, (_, i) => `C${i + 1}`),
  ...Array.from({ length: 8 }, (_, i) => `D${i + 1}`),
  ...["F1", "F2", "F3", "F4", "F5", "F6", "F7"],
];

const rows = read("docs/reference/guarantees.md")
  .split("\n")
  .filter((line) => /^\| [A-Z]\d+ \|/.test(line))
  .map((line) => line.split("|").slice(1, -1).map(trimmed));

const sections = read("test/faults.md")
  .split(/^## /m)
  .slice(1)
  .map((section) => {
    const [id = "", ...lines] = section.split("\n").filter((line) => line !== "");
    return { id, references: lines.map((line) => line.replace(/^- /, "")) };
  });

function trimmed(text: string): string {
  return text.trim();
}

function read(path: string): string {
  return readFileSync(repositoryFile(path), "utf8");
}

/** For each kind of reference, a check that its target exists. */
const KINDS: Readonly<Record<string, (name: string) => boolean>> = {
  simulation: (names) => names.split(", ").every((name) => ALL_FAULTS.includes(name)),
  e2e: (name) => globSync(repositoryFile(`test/e2e/*/${name}.ts`)).length > 0,
  bench: (name) => existsSync(repositoryFile(`bench/${name}/${name}.ts`)),
};

function exists(reference: string): boolean {
  const [, path] = /^`([^`]+)`$/.exec(reference) ?? [];
  if (path !== undefined) return existsSync(repositoryFile(path));
  const [, kind = "", what = ""] = /^(\w+): (.+)$/.exec(reference) ?? [];
  return KINDS[kind]?.(what) ?? false;
}

test("every fault in the table of guarantees.md has a stated guarantee", () => {
  expect(rows.map(([id]) => id)).toEqual(WANTED);
  for (const cells of rows) {
    expect(cells, cells[0]).toHaveLength(4);
    expect(cells[2], cells[0]).not.toBe("");
  }
});

test("test/faults.md lists a test for every fault", () => {
  const tested = sections.filter(({ references }) => references.length > 0);
  expect(tested.map(({ id }) => id)).toEqual(WANTED);
});

test.each(sections)(
  "all tests that test/faults.md lists for the fault $id exist",
  ({ references }) => {
    expect(references.filter((reference) => !exists(reference))).toEqual([]);
  },
);

test("the fault table check detects a reference to a missing test", () => {
  expect(exists("`src/registry/core/no-such.test.ts`")).toBe(false);
  expect(exists("simulation: meteorite")).toBe(false);
  expect(exists("e2e: nowhere")).toBe(false);
});
