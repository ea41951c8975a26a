import {
  type CompiledMatch,
  hostName,
  type RequestField,
  type RouteRequest,
  readField,
  sortByPrecedence,
} from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";

/** Finds the match with the highest precedence. Lookup time grows only with the number of regular expressions. */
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
  readonly #patterns: readonly CompiledMatch<Target>[];
  readonly #prefixes = new Map<string, SamePath<Target>>();
  /** The lengths of the prefixes, the longest first. */
  readonly #lengths: readonly number[];

  constructor(matches: readonly CompiledMatch<Target>[]) {
    const { exact = [], regex = [], prefix = [] } = Object.groupBy(matches, (one) => one.pathKind);
    for (const [path, those] of Map.groupBy(exact, (one) => one.path))
      this.#exact.set(path, new SamePath(those));
    for (const [path, those] of Map.groupBy(prefix, (one) => one.path))
      this.#prefixes.set(path, new SamePath(those));
    this.#patterns = regex;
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
    for (const match of this.#patterns) {
      if (match.pattern?.test(path) && holds(match, request, target, caller)) return match;
    }
    for (const length of this.#lengths) {
      if (length !== path.length && path[length] !== "/") continue;
      const found = this.#prefixes.get(path.slice(0, length))?.find(request, target, caller);
      if (found !== undefined) return found;
    }
    return undefined;
  }
}

/** Up to this many matches, a linear scan is faster than an index. */
const MAX_SCANNED = 4;

/** The matches that share a host and path. Large sets are indexed by one field, such as a tenant header. */
class SamePath<Target> {
  readonly #field: RequestField | undefined;
  readonly #byValue = new Map<string, CompiledMatch<Target>[]>();
  /** The matches that require no exact value of the indexed field. */
  readonly #others: CompiledMatch<Target>[] = [];
  readonly #ranks: ReadonlyMap<CompiledMatch<Target>, number> | undefined;

  constructor(matches: readonly CompiledMatch<Target>[]) {
    const field = matches.length > MAX_SCANNED ? mostSelectiveField(matches) : undefined;
    this.#field = field;
    this.#ranks = field && new Map(matches.map((match, rank) => [match, rank]));
    for (const match of matches) {
      const value = match.conditions.find(
        ({ source, name }) => source === field?.source && name === field.name,
      )?.text.exact;
      if (value === undefined) this.#others.push(match);
      else if (this.#byValue.get(value)?.push(match) === undefined)
        this.#byValue.set(value, [match]);
    }
  }

  find(
    request: RouteRequest,
    path: string,
    caller: () => string,
  ): CompiledMatch<Target> | undefined {
    const other = firstOf(this.#others, request, path, caller);
    if (this.#field === undefined) return other;
    const indexed = this.#byValue.get(readField(this.#field, request, path, caller));
    const found = indexed && firstOf(indexed, request, path, caller);
    if (found === undefined || other === undefined) return found ?? other;
    return (this.#ranks?.get(found) ?? 0) < (this.#ranks?.get(other) ?? 0) ? found : other;
  }
}

/** Returns the field with the most distinct exact values. */
function mostSelectiveField(matches: readonly CompiledMatch<unknown>[]): RequestField | undefined {
  const exact = matches.flatMap(({ conditions }) => conditions.filter(({ text }) => text.exact));
  const groups = [...Map.groupBy(exact, ({ source, name }) => `${source} ${name}`).values()];
  const counted = groups.map((group) => ({
    field: group[0],
    count: new Set(group.map(({ text }) => text.exact)).size,
  }));
  return counted.sort((a, b) => b.count - a.count)[0]?.field;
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
