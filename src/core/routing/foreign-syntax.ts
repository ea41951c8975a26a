import type { MatchSpec, TextSpec } from "./route-spec.ts";

/** Syntax of other engines that JavaScript accepts, but reads as plain characters. */
const FOREIGN: readonly (readonly [pattern: RegExp, advice: string])[] = [
  [/\[:\^?[a-z]+:\]/, "write a class such as [0-9] or [A-Za-z]"],
  [/\\[pP](?:\{[^}]*\}|[A-Z])/, "write a class such as [A-Za-z]"],
  [/\\[AzZ]/, "leave it out, because the whole value must match anyway"],
  [/\\[QEhHRKGXae]|\\x\{\w*\}/, "write the characters themselves"],
];

/** Why the regular expressions of these matches do not mean what they seem to. */
export function foreignSyntax(matches: readonly MatchSpec[] = []): string[] {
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

/** The same match for JavaScript, spelled so that `foreignSyntax` finds nothing in it. */
export function withoutForeignSyntax(match: MatchSpec): MatchSpec {
  const ofFields = (fields: MatchSpec["headers"]): MatchSpec["headers"] =>
    fields &&
    Object.fromEntries(
      Object.entries(fields).map(([name, text]) => [
        name,
        typeof text === "string" ? text : respelled(text),
      ]),
    );
  const { path, headers, query } = match;
  return {
    ...match,
    path: path && respelled(path),
    headers: ofFields(headers),
    query: ofFields(query),
  };
}

function respelled(text: TextSpec): TextSpec {
  if (text.regex === undefined || faultsOf(text).length === 0) return text;
  const regex = text.regex.replace(
    /\\([pPAzZQEhHRKGXae]|x(?=\{))|\\./g,
    (all, letter) => letter ?? all,
  );
  return { regex: regex.replaceAll("[:", "[\\:") };
}
