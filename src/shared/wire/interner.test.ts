import { expect, test } from "vitest";
import { createInterner } from "./interner.ts";

test("the interning cache is bounded, and evicts old values", () => {
  const shared = createInterner<{ readonly n: number }>(({ n }) => [n]);
  const first = shared({ n: 0 });
  expect(shared({ n: 0 })).toBe(first);
  for (let n = 1; n < 5_000; n++) shared({ n });
  expect(shared({ n: 0 })).not.toBe(first);
});

test("the interner does not cache a long value", () => {
  const shared = createInterner<readonly string[]>((parts) => parts);
  const first = shared(["x".repeat(600)]);
  expect(shared(["x".repeat(600)])).not.toBe(first);
});

test("the interner distinguishes different values with the same hash", () => {
  const shared = createInterner<readonly number[]>((parts) => parts);
  for (const parts of [[1, 0], [0, 31], [31]]) expect(shared(parts)).toBe(parts);
});
