import { literalPrefixOf } from "./pattern-prefix.ts";
import {
  type CompiledMatch,
  hostName,
  type RequestField,
  type RouteRequest,
  readField,
  sortByPrecedence,
} from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { TextSpec } from "./route-spec.ts";

/** Finds the match with the highest precedence. Lookup time grows only with the matches that no index tells apart. */
export class MatchIndex<Target> {
  /** All matches, in order of precedence. */
  readonly matches: readonly CompiledMatch<Target>[];
  readonly #anyHost: PathIndex<Target> | undefined;
  /** Keyed by host name; the key of `*.example.com` is `.example.com`. */
  readonly #byHost = new Map<string, PathIndex<Target>>();

  constructor(matches: readonly CompiledMatch<Target>[]) {
    this.matches = sortByPrecedence(matches);
    for (const [host, those] of Map.groupBy(this.matches, (match) => match.host)) {
      if (host === "*") this.#anyHost = new PathIndex(those);
      else this.#byHost.set(host.replace("*", ""), new PathIndex(those));
    }
  }

  /**
   * @param path includes the query
   * @param caller returns the calling service; called only if a match needs it
   */
  find(
    request: RouteRequest,
    path: string,
    caller: () => string,
  ): CompiledMatch<Target> | undefined {
    if (this.#byHost.size > 0) {
      const host = hostName(request.host);
      for (let at = 0; at !== -1; at = host.indexOf(".", at + 1)) {
        const found = this.#byHost.get(host.slice(at))?.find(request, path, caller);
        if (found !== undefined) return found;
      }
    }
    return this.#anyHost?.find(request, path, caller);
  }
}

class PathIndex<Target> {
  readonly #exact = new Map<string, SamePath<Target>>();
  readonly #patterns: BeginningIndex<Target> | undefined;
  readonly #prefixes = new Map<string, SamePath<Target>>();
  /** The lengths of the prefixes, the longest first. */
  readonly #lengths: readonly number[];

  constructor(matches: readonly CompiledMatch<Target>[]) {
    const { exact = [], regex = [], prefix = [] } = Object.groupBy(matches, (one) => one.pathKind);
    for (const [path, those] of Map.groupBy(exact, (one) => one.path))
      this.#exact.set(path, new SamePath(those));
    for (const [path, those] of Map.groupBy(prefix, (one) => one.path))
      this.#prefixes.set(path, new SamePath(those));
    this.#patterns =
      regex.length > 0
        ? new BeginningIndex(regex.entries(), ({ pattern }) =>
            literalPrefixOf(pattern?.source ?? ""),
          )
        : undefined;
    this.#lengths = [...new Set(prefix.map(({ path }) => path.length))];
  }

  find(
    request: RouteRequest,
    target: string,
    caller: () => string,
  ): CompiledMatch<Target> | undefined {
    const path = withoutQuery(target);
    const exact = this.#exact.size > 0 && this.#exact.get(path)?.find(request, target, caller);
    if (exact) return exact;
    const byPattern = this.#patterns?.find(path, request, target, caller);
    if (byPattern !== undefined) return byPattern;
    for (const length of this.#lengths) {
      if (length !== path.length && path[length] !== "/") continue;
      const found = this.#prefixes.get(path.slice(0, length))?.find(request, target, caller);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}

/** A match with its position in the order of precedence. */
type Ranked<Target> = readonly [rank: number, match: CompiledMatch<Target>];

/** Tests only the matches that require a beginning which the path, or the value of a field, has. */
class BeginningIndex<Target> {
  readonly #byBeginning: ReadonlyMap<string, readonly Ranked<Target>[]>;
  /** The lengths of the beginnings, the longest first. */
  readonly #lengths: readonly number[];

  constructor(
    matches: Iterable<Ranked<Target>>,
    beginningOf: (match: CompiledMatch<Target>) => string,
  ) {
    this.#byBeginning = Map.groupBy(matches, ([, match]) => beginningOf(match));
    const lengths = new Set(this.#byBeginning.keys().map(({ length }) => length));
    this.#lengths = [...lengths].sort((a, b) => b - a);
  }

  /** @param rival is returned unless a match with a higher precedence holds */
  find(
    text: string,
    request: RouteRequest,
    target: string,
    caller: () => string,
    rival?: Ranked<Target>,
  ): CompiledMatch<Target> | undefined {
    let best = rival;
    for (const length of this.#lengths) {
      const those = length <= text.length && this.#byBeginning.get(text.slice(0, length));
      if (those) best = firstBefore(best, those, text, request, target, caller);
    }
    return best?.[1];
  }
}

/** Up to this many matches, a linear scan is faster than an index. */
const MAX_SCANNED = 4;

/** The matches that share a host and path. Large sets are indexed by one field, such as a tenant header. */
class SamePath<Target> {
  readonly #matches: readonly CompiledMatch<Target>[];
  readonly #index: FieldIndex<Target> | undefined;

  constructor(matches: readonly CompiledMatch<Target>[]) {
    const field = matches.length > MAX_SCANNED ? mostSelectiveField(matches) : undefined;
    this.#matches = matches;
    this.#index = field && new FieldIndex(field, matches);
  }

  find(
    request: RouteRequest,
    path: string,
    caller: () => string,
  ): CompiledMatch<Target> | undefined {
    return this.#index === undefined
      ? firstOf(this.#matches, request, path, caller)
      : this.#index.find(request, path, caller);
  }
}

class FieldIndex<Target> {
  readonly #field: RequestField;
  readonly #byValue: ReadonlyMap<string | undefined, readonly Ranked<Target>[]>;
  /** The matches that require no exact value of the field. */
  readonly #others: BeginningIndex<Target>;

  constructor(field: RequestField, matches: readonly CompiledMatch<Target>[]) {
    const textOf = ({ conditions }: CompiledMatch<Target>): TextSpec =>
      conditions.find(({ source, name }) => source === field.source && name === field.name)?.text ??
      {};
    this.#field = field;
    this.#byValue = Map.groupBy(matches.entries(), ([, match]) => textOf(match).exact);
    this.#others = new BeginningIndex(this.#byValue.get(undefined) ?? [], (match) =>
      beginningOf(textOf(match)),
    );
  }

  find(
    request: RouteRequest,
    path: string,
    caller: () => string,
  ): CompiledMatch<Target> | undefined {
    const value = readField(this.#field, request, path, caller);
    const exact = this.#byValue.get(value);
    const rival = exact && firstBefore(undefined, exact, value, request, path, caller);
    return this.#others.find(value, request, path, caller, rival);
  }
}

/** Returns text with which every value that fulfils a condition begins. */
function beginningOf({ exact, prefix, regex }: TextSpec): string {
  return exact ?? prefix ?? literalPrefixOf(`^(?:${regex ?? ""})$`);
}

/** Returns the field with the most distinct required values or beginnings. */
function mostSelectiveField(matches: readonly CompiledMatch<unknown>[]): RequestField | undefined {
  const known = matches.flatMap(({ conditions }) =>
    conditions.filter(({ text }) => beginningOf(text)),
  );
  const groups = [...Map.groupBy(known, ({ source, name }) => `${source} ${name}`).values()];
  const counted = groups.map((group) => ({
    field: group[0],
    count: new Set(group.map(({ text }) => beginningOf(text))).size,
  }));
  return counted.sort((a, b) => b.count - a.count)[0]?.field;
}

/** Returns the first match that holds and precedes `best`, or else `best`. @param text is tested by a path's expression */
function firstBefore<Target>(
  best: Ranked<Target> | undefined,
  matches: readonly Ranked<Target>[],
  text: string,
  request: RouteRequest,
  target: string,
  caller: () => string,
): Ranked<Target> | undefined {
  for (const ranked of matches) {
    if (best !== undefined && ranked[0] > best[0]) break;
    const match = ranked[1];
    if (match.pattern?.test(text) !== false && holds(match, request, target, caller)) return ranked;
  }
  return best;
}

function firstOf<Target>(
  matches: readonly CompiledMatch<Target>[],
  request: RouteRequest,
  path: string,
  caller: () => string,
): CompiledMatch<Target> | undefined {
  for (const match of matches) if (holds(match, request, path, caller)) return match;
  return undefined;
}

function holds(
  { conditions }: CompiledMatch<unknown>,
  request: RouteRequest,
  path: string,
  caller: () => string,
): boolean {
  for (const condition of conditions) {
    if (!condition.holds(readField(condition, request, path, caller))) return false;
  }
  return true;
}
