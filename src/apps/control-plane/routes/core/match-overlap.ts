import {
  type CompiledMatch,
  commonHost,
  coversHost,
  isUnderPrefix,
  type MatchCondition,
  type RouteRequest,
} from "../../../../routing/core/request-match.ts";
import { normalizePath } from "../../../../shared/core/normal-path.ts";
import { literalPrefix, sampleMatches } from "./pattern-samples.ts";

/** Compares the sets of requests that matches select. */

type AnyMatch = CompiledMatch<unknown>;

export interface ExampleRequest extends RouteRequest {
  /** Includes the query string. */
  readonly path: string;
  readonly caller: string;
  /** A human-readable, one-line description of the request. */
  readonly text: string;
}

/** The number of example paths to try. The first is enough unless another rule takes precedence for that path. */
const MAX_PATHS = 4;

const literalStarts = new WeakMap<AnyMatch, string>();

/** Whether every value that satisfies `narrow` is known to satisfy `wide`. */
export function implies(narrow: MatchCondition, wide: MatchCondition): boolean {
  if (narrow.source !== wide.source || narrow.name !== wide.name) return false;
  const { exact, prefix, regex, present } = narrow.text;
  if (exact !== undefined) return wide.holds(exact);
  if (wide.text.present !== undefined) return wide.text.present === (present ?? true);
  if (wide.text.prefix !== undefined) return prefix?.startsWith(wide.text.prefix) === true;
  return regex !== undefined && regex === wide.text.regex;
}

/** `false` only if no request can satisfy both matches. */
export function mayOverlap(one: AnyMatch, other: AnyMatch): boolean {
  if (commonHost(one.host, other.host) === undefined || !pathsMayOverlap(one, other)) return false;
  return !one.conditions.some((a) =>
    other.conditions.some((b) => excludes(a, b) || excludes(b, a)),
  );
}

/** Whether `wide` is known to select every request that satisfies all of `matches`. */
export function coversOverlap(wide: AnyMatch, matches: readonly AnyMatch[]): boolean {
  const conditions = matches.flatMap((match) => match.conditions);
  return (
    matches.some(({ host }) => coversHost(wide.host, host)) &&
    matches.some((match) => coversPath(wide, match)) &&
    wide.conditions.every((needed) => conditions.some((given) => implies(given, needed)))
  );
}

/** Generates example requests that satisfy both matches. With regular expressions, it may find none despite an overlap. */
export function exampleRequestsFor(one: AnyMatch, other: AnyMatch): ExampleRequest[] {
  const fields = [
    ...Map.groupBy(
      [...one.conditions, ...other.conditions],
      ({ source, name }) => `${source} ${name}`,
    ).values(),
  ].map((conditions) => ({ ...conditions[0], value: valueFor(conditions) }));
  if (fields.some(({ value }) => value === undefined)) return [];
  const valuesOf = (wanted: MatchCondition["source"]): Map<string, string> =>
    new Map(
      fields.flatMap(({ source, name = "", value }) =>
        source === wanted && value ? [[name, value] as const] : [],
      ),
    );
  const pattern = commonHost(one.host, other.host) ?? "*";
  const host = pattern === "*" ? "any.example" : pattern.replace("*", "any");
  const [headers, caller = "", method] = [
    valuesOf("header"),
    valuesOf("caller").get(""),
    valuesOf("method").get(""),
  ];
  const query = Array.from(valuesOf("query"), (pair) =>
    pair.map((text) => encodeURIComponent(text.toWellFormed())).join("="),
  ).join("&");
  const details =
    Array.from(headers, ([name, value]) => ` with ${name}: ${JSON.stringify(value)}`).join("") +
    (caller && ` from ${caller}`);
  const header = (name: string): string => headers.get(name) ?? "";
  const paths = commonPaths(one, other).map((path) => (query === "" ? path : `${path}?${query}`));
  return (method === undefined ? ["GET", "POST", "PATCH"] : [method]).flatMap((chosen) =>
    paths.map((path) => ({
      method: chosen,
      host,
      path,
      caller,
      header,
      text: `${chosen} ${host}${path}${details}`,
    })),
  );
}

function valueFor(conditions: readonly MatchCondition[]): string | undefined {
  const proposals = conditions.flatMap(
    ({ text: { exact, prefix, regex } }) => exact ?? prefix ?? sampleMatches(regex ?? "a?"),
  );
  return proposals.find((value) => conditions.every(({ holds }) => holds(value)));
}

function commonPaths(one: AnyMatch, other: AnyMatch): string[] {
  const [own, theirs] = [pathSamples(one), pathSamples(other)];
  const joined = own.flatMap((a) => theirs.flatMap((b) => [`${a}/${b}`, `${b}/${a}`]));
  const proposals = new Set(
    [...own, ...theirs, ...joined].flatMap((path) => normalizePath(`/${path}`) ?? []),
  );
  return [...proposals]
    .filter((path) => hasPath(one, path) && hasPath(other, path))
    .slice(0, MAX_PATHS);
}

function pathSamples({ pathKind, path }: AnyMatch): string[] {
  if (pathKind === "regex") return sampleMatches(path);
  return pathKind === "exact" ? [path] : [path, `${path}/example`];
}

function hasPath({ pathKind, path: own, pattern }: AnyMatch, path: string): boolean {
  return pattern?.test(path) ?? (pathKind === "exact" ? own === path : isUnderPrefix(own, path));
}

/** Returns a literal prefix of all paths that the match selects. A path is compared with a slash appended. */
function startOf(match: AnyMatch): string {
  return literalStarts.getOrInsertComputed(match, () =>
    match.pathKind === "regex" ? literalPrefix(match.path) : `${match.path}/`,
  );
}

function pathsMayOverlap(one: AnyMatch, other: AnyMatch): boolean {
  const [own, theirs] = [startOf(one), startOf(other)];
  if (!own.startsWith(theirs) && !theirs.startsWith(own)) return false;
  if (one.pathKind === "exact") return hasPath(other, one.path);
  return other.pathKind !== "exact" || hasPath(one, other.path);
}

function coversPath(wide: AnyMatch, narrow: AnyMatch): boolean {
  if (narrow.pathKind === "exact") return hasPath(wide, narrow.path);
  if (wide.pathKind === "prefix")
    return wide.path === "" || startOf(narrow).startsWith(startOf(wide));
  return wide.pathKind === narrow.pathKind && wide.path === narrow.path;
}

function excludes(one: MatchCondition, other: MatchCondition): boolean {
  if (one.source !== other.source || one.name !== other.name) return false;
  const { exact, prefix, present } = one.text;
  if (exact !== undefined || present === false) return !other.holds(exact ?? "");
  const theirs = other.text.prefix;
  return (
    prefix !== undefined &&
    theirs !== undefined &&
    !prefix.startsWith(theirs) &&
    !theirs.startsWith(prefix)
  );
}
