import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PROPERTY_SEED } from "../../../../test/support/harness/property-seed.ts";
import { withinMatchBudget } from "../../../routing/core/match-budget.ts";
import { alsoMatchLowerCase } from "../../../routing/core/rule-path.ts";
import { linearRegExp } from "../../../routing/schema/linear-regexp.ts";
import { LinearPattern } from "./linear-pattern.ts";

function expectSameMatches(expected: RegExp, texts: readonly string[]): void {
  const pattern = new LinearPattern(expected.source);
  expect(texts.map((text) => [pattern.test(text), pattern.exec(text)])).toEqual(
    texts.map((text) => [expected.test(text), expected.exec(text)?.slice(0, 10) ?? null]),
  );
}

test.each([
  ["/v(?<version>\\d{1,3})/([^/]+)(/.*)?", "/v12/a", "/v1/a/b", "/v1234/a"],
  ["(?:(a)|b)*", "ab", "ba"],
  ["\\s.", "\u00a0a", " \r", " \u2028", " 😀"],
  ["[[:digit:]]\\p{L}\\z", "d]p{L}z", "1a"],
  ["\\c\\cJ\\101\\8[\\b][^]|[]", "\\c\nA8\b\n", ""],
  ["(a\\1)(?:\\b){999999}", "a", "aa"],
])("%s matches as in an agent", (source, ...texts) => {
  expectSameMatches(linearRegExp(`^(?:${source})$`), texts);
});

test("generated expressions match and capture as JavaScript specifies", async () => {
  const count = fc.constantFrom("", "*", "+", "?", "*?", "+?", "??", "{2}", "{0,2}");
  const sequence = (atom: fc.Arbitrary<string>): fc.Arbitrary<string> =>
    fc.array(fc.tuple(atom, count), { maxLength: 2 }).map((parts) => parts.flat().join(""));
  const leaf = fc.constantFrom("a", "b", ".", "[^a]", "(\\b)", "(?:$)");
  const nest = (inner: fc.Arbitrary<string>): fc.Arbitrary<string> =>
    sequence(
      fc.oneof(
        leaf,
        fc.array(inner, { maxLength: 2 }).map((all) => `(${all.join("|")})`),
      ),
    );
  const texts = ["", "a", "b", "aa", "ab", "ba", "a/b", "abab"];
  await fc.assert(
    fc.property(nest(nest(sequence(leaf))), (source) =>
      expectSameMatches(new RegExp(`^${source}$`), texts),
    ),
    { seed: PROPERTY_SEED, numRuns: 500 },
  );
});

test("a modifier applies only inside its group", () => {
  const pattern = new LinearPattern("^(?s:.(?-s:.)).$");
  expect(["\naa", "a\na", "aa\n"].map((text) => pattern.test(text))).toEqual([true, false, false]);
});

test.each(["^(a+)+$", "^(a|a)*$", "^(?:a*){16}$"])("%s does not backtrack", (source) => {
  expect(new LinearPattern(source).exec(`${"a".repeat(2_000)}!`)).toBeNull();
});

test("the largest expressions that a Route allows fit", () => {
  for (const body of ["A".repeat(504), "A?".repeat(252), "|".repeat(503).concat("A")])
    expect(new LinearPattern(alsoMatchLowerCase(`^(${body}){0,16}$`)).test("")).toBe(true);
});

test.each([
  ["(a)\\1", "backreference"],
  ["(?=a)a", "looks around"],
  ["(a{999}){999}", "too large"],
  ["a)(b", "Unmatched"],
])("%s is rejected", (source, reason) => {
  expect(() => new LinearPattern(source)).toThrow(reason);
});

test("the expressions of one decision share a budget, which a long value alone does not exhaust", () => {
  const pattern = new LinearPattern("^(.*; )?beta=1(;.*)?$");
  const matches = (): boolean => pattern.test(`${"a".repeat(16_000)}; beta=1`);
  expect(withinMatchBudget(() => Array.from({ length: 1_000 }, matches))).toBeUndefined();
  expect([matches(), withinMatchBudget(matches)]).toEqual([true, true]);
});
