import type { MatchSpec, TextSpec } from "./route-spec.ts";

/** Regular expression syntax of other engines, which JavaScript accepts but treats as literal characters. */
const FOREIGN: readonly (readonly [pattern: RegExp, advice: string])[] = [
  [/\[:\^?[a-z]+:\]/, "write a class such as [0-9] or [A-Za-z]"],
  [/\\[pP](?:\{[^}]*\}|[A-Z])/, "write a class such as [A-Za-z]"],
  [/\\[AzZ]/, "leave it out, because the whole value must match anyway"],
  [/\\[QEhHRKGXae]|\\x\{\w*\}/, "write the characters themselves"],
];

/** Returns a message for each construct of another regex engine that JavaScript would treat as literal text. */
export function findForeignRegexSyntax(matches: readonly MatchSpec[] = []): string[] {
  const texts = matches.flatMap(({ path, headers = {}, query = {} }) => [
    path,
    ...Object.values(headers),
    ...Object.values(query),
  ]);
  return [...new Set(texts.flatMap(faultsOf))];
}

function faultsOf(text: string | TextSpec | undefined): string[] {
  const source = (typeof text === "object" ? (text.regex ?? "") : "").replaceAll("\\\\", "");
  return FOREIGN.flatMap(([pattern, advice]) => {
    const [found] = pattern.exec(source) ?? [];
    return found === undefined
      ? []
      : `${found} is no syntax of JavaScript's regular expressions, and stands for its own characters; ${advice}`;
  });
}
