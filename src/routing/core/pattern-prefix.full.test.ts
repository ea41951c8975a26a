import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { MatchIndex } from "./match-index.ts";
import { compileMatch } from "./request-match.ts";

const REQUEST = { method: "GET", host: "", header: () => "" };

function indexOf(sources: readonly string[], onTest?: () => void): (path: string) => number {
  const regExp = (source: string): RegExp => {
    const pattern = new RegExp(`^(?:${source})$`);
    const test = (text: string): boolean => {
      onTest?.();
      return pattern.exec(text) !== null;
    };
    return Object.assign(pattern, { test });
  };
  const index = new MatchIndex(
    sources.map((regex, i) => compileMatch({ path: { regex } }, i, "a/b" as ServiceKey, regExp)),
  );
  return (path) => index.find(REQUEST, path, () => "")?.target ?? -1;
}

test("the index of regular expressions finds the first one that matches", () => {
  const random = seededRandom(3);
  const textOf = (parts: readonly string[], most: number): string =>
    Array.from(
      { length: 1 + random() * most },
      () => parts[Math.floor(random() * parts.length)],
    ).join("");
  const literals = ["/", "/", "a", "a", "b", "\\.", "\\|"];
  const syntax = [".", ".*", "a?", "/*", "b{0}", "a+", "\\w", "|", "(a|b)", "[(|]", ")?(", "\\x61"];
  let matched = 0;
  for (let round = 0; round < 150; round++) {
    const sources = Array.from({ length: 12 }, () =>
      textOf([...literals, ...literals, ...syntax], 4),
    );
    const patterns = sources.map((source) => new RegExp(`^(?:${source})$`));
    const paths = Array.from({ length: 40 }, () => textOf(["/", "a", "b", ".", "|"], 3));
    const expected = paths.map((path) => patterns.findIndex((one) => one.test(path)));
    expect(paths.map(indexOf(sources)), sources.join("  ")).toEqual(expected);
    matched += expected.filter((position) => position >= 0).length;
  }
  expect(matched).toBeGreaterThan(1_000);
});

test("a request runs only the regular expressions that begin like its path", () => {
  let tests = 0;
  const sources = Array.from({ length: 200 }, (_, n) => `/v1\\.0/part-${n}/(a|b)\\d+`);
  expect(indexOf(sources, () => void tests++)("/v1.0/part-199/b7")).toBe(199);
  expect(tests).toBe(1);
});

test("the index of a header's values, prefixes and expressions finds the first match that holds", () => {
  const random = seededRandom(4);
  const values = ["", "a", "ab", "abc", "b", "ba"];
  const regExp = (source: string): RegExp => new RegExp(`^(?:${source})$`);
  const kinds = [
    (text: string) => [{ exact: text }, (value: string) => value === text] as const,
    (text: string) => [{ prefix: text }, (value: string) => value.indexOf(text) === 0] as const,
    (text: string) =>
      [{ regex: `${text}.` }, (value: string) => value.slice(0, -1) === text] as const,
    () => [{ present: false }, (value: string) => value === ""] as const,
  ];
  for (let round = 0; round < 100; round++) {
    const conditions = Array.from({ length: 8 }, () => {
      const kind = kinds[Math.floor(random() * kinds.length)] ?? expect.unreachable();
      return kind(values[1 + Math.floor(random() * 5)] ?? "");
    });
    const index = new MatchIndex(
      conditions.map(([t], i) => compileMatch({ headers: { t } }, i, "a/b" as ServiceKey, regExp)),
    );
    const found = values.map(
      (value) => index.find({ ...REQUEST, header: () => value }, "/", () => "")?.target ?? -1,
    );
    expect(found).toEqual(values.map((value) => conditions.findIndex(([, holds]) => holds(value))));
  }
});
