import { mergedSlashes, normalEscapes, normalPath } from "../model/normal-path.ts";
import type { Match } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { MatchSpec, RuleSpec } from "./route-spec.ts";

/** How rules read and write paths. */

/** For requests whose path is normalised before it is compared. @returns the same object if it is written so already */
export function normalMatch(match: MatchSpec): MatchSpec {
  const [kind, text] = Object.entries(match.path ?? {})[0] ?? [];
  if (kind === undefined || typeof text !== "string") return match;
  const normal =
    kind === "regex"
      ? normalEscapes(text, (character) => character.replace(/[.-]/, "\\$&"))
      : (normalPath(text) ?? text);
  return normal === text ? match : { ...match, path: { [kind]: normal } };
}

/**
 * The path for a service: what the rule has matched is merged, so that the service agrees with the rule about that part.
 * The rest keeps its slashes, which may belong to a key or a signed URL.
 */
export function withOwnSlashes(
  { pathKind, path, pattern }: Pick<Match<unknown>, "pathKind" | "path" | "pattern">,
  sent: string,
  merged: string,
): string {
  const kept = withOneRoot(sent);
  if (pathKind !== "prefix") return pattern?.test(kept) === true ? kept : merged;
  let at = 0;
  for (const segment of path.split("/").slice(1)) at = kept.indexOf(segment, at) + segment.length;
  return path + kept.slice(at);
}

/** Parsers of URLs take what follows two slashes at the start for a host. */
export function withOneRoot(path: string): string {
  return path.startsWith("//") ? path.replace(/^\/+/, "/") : path;
}

const GROUP = /\$([1-9])/g;

/** The numbers of the groups that the path of a rule's rewrite or redirect names. */
export function namedGroups({ rewrite, redirect }: RuleSpec): number[] {
  const { path = "" } = redirect ?? rewrite ?? {};
  return Array.from(path.matchAll(GROUP), ([, number]) => Number(number));
}

export function groupCount(pattern: RegExp | undefined): number {
  return pattern === undefined ? 0 : (new RegExp(`|${pattern.source}`).exec("")?.length ?? 1) - 1;
}

/** Replaces `$1` to `$9`; one for which there is no group stays text. @param target a path with its query */
export function withGroups(template: string, pattern: RegExp, target: string): string {
  const groups = pattern.exec(withoutQuery(target)) ?? [];
  const filled = template.replace(GROUP, (text, number) =>
    Number(number) < groups.length ? (groups[Number(number)] ?? "") : text,
  );
  return withOneRoot(filled);
}

/** A group can make one of harmless text: `/img..` by `/img(.*)` and `/files/$1`. */
export function hasDotSegment(target: string): boolean {
  const path = withoutQuery(target);
  return normalPath(path) === undefined || /\/(?:\.|%2e){1,2}(?:\/|$)/i.test(path);
}

/** A normalised path as lenient servers route it: in any case, without parameters, and with any kind of slash. */
function loosePath(path: string): string {
  if (!/[A-Z%;\\]|.\/$/.test(path)) return path;
  return folded(path.replace(/%2f|%5c|\\/gi, "/").replace(PARAMETERS, ""));
}

function folded(path: string): string {
  return mergedSlashes(path.toLowerCase()).replace(/(.)\/$/, "$1");
}

const PARAMETERS = /;[^/]*/g;

/** Servers that decode a path before they route it do not distinguish these from their escapes. */
const PUNCTUATION = /[!"$&'()*+,:<=>@[\]^`{|}]/g;

/**
 * The ways in which servers read a normalised path, to be compared with a `looseMatch`. Servers differ in whether they decode
 * escapes, and in whether they remove parameters before decoding, afterwards, or not at all.
 */
export function loosePaths(path: string): string[] {
  if (!/[^\w/.~-]/.test(path)) return [loosePath(path)];
  const ascii = path.replace(/[\x80-\xff]/g, escaped);
  const decoded = ascii.replace(
    /%[2-7][\dA-F]/g,
    (one) => decodeURIComponent(one).match(PUNCTUATION)?.[0] ?? one,
  );
  const spellings = new Set(
    [path, decoded, ascii.replace(PUNCTUATION, escaped)].flatMap((one) => [
      one,
      one.replace(PARAMETERS, ""),
    ]),
  );
  return [...new Set([...spellings].flatMap((one) => [loosePath(one), folded(one)]))];
}

function escaped(character: string): string {
  return `%${character.charCodeAt(0).toString(16)}`;
}

const PATTERN_TOKEN =
  /\(\?<[^>]*>|\\(?:x[\dA-Fa-f]{2}|u[\dA-Fa-f]{4}|c[A-Za-z]|.)|\[(?:\\.|[^\]\\])*\]|[A-Z]/gs;

/** Extends a regular expression to the lower-case form of all that it matches. The linear engine has no flag for this. */
export function withLowerCase(source: string): string {
  return source.replace(PATTERN_TOKEN, (token) => {
    if (token.startsWith("(")) return token;
    const capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ".match(new RegExp(token, "g"))?.join("");
    return capitals ? `(?:${token}|[${capitals.toLowerCase()}])` : token;
  });
}

export function looseMatch(match: MatchSpec): MatchSpec {
  const { path, grpc, ...rest } = normalMatch(match);
  const loose = (text: string | undefined) => text && loosePath(text);
  return {
    ...rest,
    path: path && { ...path, exact: loose(path.exact), prefix: loose(path.prefix) },
    grpc: grpc && { service: grpc.service.toLowerCase(), method: grpc.method?.toLowerCase() },
  };
}
