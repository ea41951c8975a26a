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

/** Rewrites a match's regular expressions so that `findForeignRegexSyntax` accepts them, without changing behaviour. */
export function withPortableRegexes(match: MatchSpec): MatchSpec {
  const ofFields = (fields: MatchSpec["headers"]): MatchSpec["headers"] =>
    fields &&
    Object.fromEntries(
      Object.entries(fields).map(([name, text]) => [
        name,
        typeof text === "string" ? text : rewriteForeignRegex(text),
      ]),
    );
  const { path, headers, query } = match;
  return {
    ...match,
    path: path && rewriteForeignRegex(path),
    headers: ofFields(headers),
    query: ofFields(query),
  };
}

function rewriteForeignRegex(text: TextSpec): TextSpec {
  if (text.regex === undefined || faultsOf(text).length === 0) return text;
  const regex = text.regex.replace(
    /\\([pPAzZQEhHRKGXae]|x(?=\{))|\\./g,
    (all, letter) => letter ?? all,
  );
  return { regex: regex.replaceAll("[:", "[\\:") };
}
