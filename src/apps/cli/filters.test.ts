import { InvalidArgumentError } from "commander";
import { expect, test } from "vitest";
import { collectPair, formatPairs, hasAllLabels } from "./filters.ts";

test("collectPair keeps earlier pairs, and splits a new pair at its first equals sign", () => {
  const pairs = collectPair("query=a=b", collectPair("version=v2"));
  expect([...pairs]).toEqual([
    ["version", "v2"],
    ["query", "a=b"],
  ]);
  expect([...collectPair("empty=")]).toEqual([["empty", ""]]);
});

test.each(["version", "=v2", ""])("collectPair rejects %j", (text) => {
  expect(() => collectPair(text)).toThrow(InvalidArgumentError);
});

test("collectPair rejects two different values for one key", () => {
  const once = collectPair("version=v1");
  expect(() => collectPair("version=v2", once)).toThrow("has two values");
  expect([...collectPair("version=v1", once)]).toEqual([["version", "v1"]]);
});

test.each([
  { pairs: [], matches: true, because: "nothing is asked for" },
  { pairs: ["version=v2"], matches: true, because: "it has the pair" },
  { pairs: ["version=v2", "zone=b"], matches: false, because: "every pair must match" },
  { pairs: ["version=v1"], matches: false, because: "the value differs" },
  { pairs: ["tier="], matches: false, because: "an empty value is not an absent one" },
])(
  "a label filter matches only metadata that has all of its pairs (filter $pairs: $because)",
  ({ pairs, matches }) => {
    const metadata = new Map(Object.entries({ version: "v2", zone: "a" }));
    const wanted = pairs.reduce(
      (found, pair) => collectPair(pair, found),
      new Map() as ReadonlyMap<string, string>,
    );
    expect(hasAllLabels(metadata, wanted)).toBe(matches);
  },
);

test("formatPairs sorts labels by key", () => {
  expect(formatPairs(new Map(Object.entries({ zone: "a", version: "v2" })))).toBe(
    "version=v2,zone=a",
  );
});
