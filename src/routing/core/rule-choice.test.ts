import { expect, test } from "vitest";
import { findForeignRegexSyntax } from "./foreign-syntax.ts";
import type { RuleSpec, TextSpec } from "./route-spec.ts";
import { chooseRule } from "./rule-choice.ts";
import { compileRules } from "./service-rules.ts";

const READERS = { regExp: (source: string) => new RegExp(`^(?:${source})$`), durationMs: Number };
const GET = { method: "GET", host: "", header: () => "" };

/** Returns the path that a gateway forwards after it has applied the rule. */
function sent(path: TextSpec, target: string, more: RuleSpec = {}): string {
  const route = { rules: [{ matches: [{ path }], ...more }] };
  const rules = compileRules("default/edge" as never, route, undefined, READERS);
  const routed = { path: target, strippedPrefix: "", isPublic: true };
  const choice = chooseRule(rules, GET, routed, { caller: () => "" });
  if (choice.isAmbiguous) return "ambiguous";
  return choice.match === undefined ? "no match" : choice.path;
}

test.each([
  [{ prefix: "/" }, "/fit/https://a.example/b?c=//", "/fit/https://a.example/b?c=//"],
  [{ prefix: "/" }, "//public/admin", "/public/admin"],
  [{ prefix: "/a/b" }, "//a//b//c", "/a/b//c"],
  [{ prefix: "/a" }, "/a//b/../c//d", "/a/c/d"],
  [{ exact: "/a/b" }, "/a//b", "/a/b"],
  [{ regex: "/a/.*" }, "/a/b//c", "/a/b//c"],
  [{ regex: "/a/[a-z]+" }, "/a//b", "/a/b"],
])(
  "for the path condition %o, only the matched part of %s has its repeated slashes merged",
  (path, target, expected) => {
    expect(sent(path, target)).toBe(expected);
  },
);

test.each([
  [{ prefix: "/b%c3%bcro" }, "/b%C3%bcro/x", "/b%C3%BCro/x"],
  [{ exact: "/%7euser" }, "/~user", "/~user"],
  [{ prefix: "/a//b" }, "/a/b", "/a/b"],
  [{ regex: "/%c3%bc%2e.*" }, "/%c3%bc.x", "/%C3%BC.x"],
  [{ regex: "/a%2e" }, "/ab", "no match"],
])("the path of the rule %o is normalised like the request's path", (path, target, expected) => {
  expect(sent(path, target)).toBe(expected);
});

test.each([
  ["/api/(.*)", "/$1", "/api/orders/7?a=$1", "/orders/7?a=$1"],
  ["/(a)/(b)?(c)", "/$3$2/$1/$4", "/a/c", "/c/a/$4"],
  ["/api/(.*)", "/$1", "/api//other.example/x", "/other.example/x"],
  ["/img(.*)", "/files/$1/a", "/img..", "ambiguous"],
])(
  "the capture groups of the regex %s are substituted into the rewritten path %s",
  (regex, path, target, expected) => {
    expect(sent({ regex }, target, { rewrite: { path } })).toBe(expected);
  },
);

test.each([
  ["/[[:digit:]]+", "[:digit:]"],
  ["\\p{L}+", "\\p{L}"],
  ["\\A/a", "\\A"],
  ["/\\d+\\\\p{2}[a:]", undefined],
])("syntax of other regex engines is detected in %s", (regex, named) => {
  expect(findForeignRegexSyntax([{ headers: { a: { regex } } }])[0]?.split(" ")[0]).toBe(named);
});
