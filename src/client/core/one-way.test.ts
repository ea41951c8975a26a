import { expect, test } from "vitest";
import { OneWayMirror } from "./one-way.ts";

const LIMIT = 10;

/** Parses entries written as `a=1 b=2`. */
function listing(text: string): Map<string, string> {
  const pairs = text.split(" ").filter((pair) => pair !== "");
  return new Map(pairs.map((pair) => pair.split("=") as [string, string]));
}

test.each<{ what: string; first: string; next?: string; present: string; steps: string }>([
  { what: "writes what is missing", first: "a=1", present: "", steps: "+a" },
  { what: "writes what has changed", first: "a=1", next: "a=2", present: "a=1", steps: "+a" },
  { what: "removes what has left", first: "a=1 b=1", next: "a=1", present: "a=1 b=1", steps: "-b" },
  { what: "adopts what another mirror wrote", first: "a=1", present: "a=1", steps: "" },
  { what: "leaves alone what no news explains", first: "a=1", present: "a=1 b=1", steps: "" },
  { what: "leaves alone what is newer", first: "a=1", next: "", present: "a=2", steps: "" },
])("a one-way mirror $what", ({ first, next = first, present, steps }) => {
  const mirror = new OneWayMirror();
  mirror.list(listing(first), true);
  mirror.list(listing(next), true);
  expect(textOf(mirror.steps(listing(present), 0, LIMIT))).toBe(steps);
});

test("a mirror immediately removes an entry that the source excludes, whichever mirror wrote the entry", () => {
  const mirror = new OneWayMirror();
  mirror.list(new Map([["a", undefined]]), true);
  expect(textOf(mirror.steps(listing("a=1"), 0, LIMIT))).toBe("-a");
});

test("a mirror repairs outside changes to its target after 30 s", () => {
  const mirror = new OneWayMirror();
  mirror.list(listing("a=1 b=1"), true);
  expect(textOf(mirror.steps(listing("a=1 b=1 x=1"), 0, LIMIT))).toBe("");
  // `b` disappears from the target later, and `x` has been there for 30 s.
  expect(textOf(mirror.steps(listing("a=1 x=1"), 20_000, LIMIT))).toBe("");
  expect(textOf(mirror.steps(listing("a=1 x=1"), 30_000, LIMIT))).toBe("-x");
  expect(textOf(mirror.steps(listing("a=1"), 50_000, LIMIT))).toBe("+b");
  expect(textOf(mirror.steps(listing("a=1 b=1"), 90_000, LIMIT))).toBe("");
});

test("after its source was interrupted, a mirror waits 30 s before removing entries that are now missing", () => {
  const mirror = new OneWayMirror();
  mirror.list(listing("a=1 b=1"), true);
  mirror.list(listing(""), false);
  expect(textOf(mirror.steps(listing("a=1 b=1"), 0, LIMIT))).toBe("");
  mirror.list(listing("a=1"), true);
  expect(textOf(mirror.steps(listing("a=1 b=1"), 30_000, LIMIT))).toBe("-b");
});

test("a mirror retries a write after 2 s if the write had no effect", () => {
  const mirror = new OneWayMirror();
  mirror.list(listing("a=1 b=1 c=1"), true);
  expect(textOf(mirror.steps(listing(""), 0, 2))).toBe("+a +b");
  expect(textOf(mirror.steps(listing(""), 1, 2))).toBe("+c");
  expect(textOf(mirror.steps(listing("b=1"), 1_999, 2))).toBe("");
  expect(textOf(mirror.steps(listing("b=1"), 2_001, 2))).toBe("+a +c");
  mirror.retry();
  expect(textOf(mirror.steps(listing("b=1"), 2_002, 2))).toBe("+a +c");
});

test("a mirror applies changes to single entries without comparing all other entries", () => {
  const mirror = new OneWayMirror(0);
  mirror.change("a", "1");
  mirror.change("a", undefined);
  mirror.change("b", "1");
  expect(textOf(mirror.steps(listing("a=1 x=1"), 0, 1, "known"))).toBe("+b");
  mirror.change("b", "1");
  expect(textOf(mirror.steps(listing("a=1 x=1"), 0, LIMIT, "known"))).toBe("-a");
});

test("a mirror corrects an outdated write as soon as it appears in the target", () => {
  const mirror = new OneWayMirror();
  mirror.change("a", "2");
  expect(textOf(mirror.steps(listing("a=1"), 0, LIMIT))).toBe("+a");
  mirror.change("a", "1");
  expect(textOf(mirror.steps(listing("a=1"), 1, LIMIT))).toBe("");
  expect(textOf(mirror.steps(listing("a=2"), 2, LIMIT))).toBe("+a");
});

test("a mirror removes leftover entries after only 2 s if the source's list is known to be current", () => {
  const mirror = new OneWayMirror(undefined, 5_000);
  expect(textOf(mirror.steps(listing("x=1"), 0, LIMIT))).toBe("");
  expect(textOf(mirror.steps(listing("x=1"), 2_000, LIMIT))).toBe("-x");
  expect(textOf(mirror.steps(listing("y=1"), 5_000, LIMIT))).toBe("");
  expect(textOf(mirror.steps(listing("y=1"), 34_000, LIMIT))).toBe("");
});

function textOf({ writes, removals }: ReturnType<OneWayMirror["steps"]>): string {
  return [...writes.map((name) => `+${name}`), ...removals.map((name) => `-${name}`)].join(" ");
}
