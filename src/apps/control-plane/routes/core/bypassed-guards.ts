import type { FilterField } from "../../../../routing/core/filter-spec.ts";
import type { CompiledMatch } from "../../../../routing/core/request-match.ts";
import { mandatoryFiltersOf } from "../../../../routing/core/route-fields.ts";
import type { CompiledRule, ServiceRules } from "../../../../routing/core/service-rules.ts";
import { coversOverlap, exampleRequestsFor, mayOverlap } from "./match-overlap.ts";

/** Limits the rule pairs to compare: their number grows quadratically, and the search blocks the main thread. */
const MAX_COMPARED_PAIRS = 1_000_000;
const MAX_OVERLAPS = 1_000;

const INCOMPLETE =
  "the Route has too many guarded rules to check whether other rules take their requests";

interface Overlap {
  readonly guarded: CompiledMatch<CompiledRule>;
  /** The match that takes precedence over `guarded`. */
  readonly rival: CompiledMatch<CompiledRule>;
  readonly lost: readonly FilterField[];
}

/** Caches the results, because each evaluation of the alarms checks every Route. */
const cache = new WeakMap<ServiceRules, readonly string[]>();

/**
 * Describes each rule that takes requests from an access-restricted rule without the same restrictions, with an example
 * request. If the overlap can be neither proved nor ruled out, the rule is reported without an example.
 */
export function guardBypassWarnings(rules: ServiceRules): readonly string[] {
  const lines = cache.get(rules) ?? describeAll(rules);
  cache.set(rules, lines);
  return lines;
}

function describeAll({ normalIndex: index }: ServiceRules): string[] {
  const { overlaps, isComplete } = overlapsIn(index.matches);
  const byRules = Map.groupBy(
    overlaps,
    ({ guarded, rival }) => `${rival.target.name} ${guarded.target.name}`,
  );
  const lines = [...byRules.values()].flatMap((those) => describe(those, index) ?? []);
  return isComplete ? lines : [...lines, INCOMPLETE];
}

/** @param matches in the order of precedence */
function overlapsIn(matches: readonly CompiledMatch<CompiledRule>[]): {
  overlaps: Overlap[];
  isComplete: boolean;
} {
  const overlaps: Overlap[] = [];
  const rules = new Set(matches.map(({ target }) => target));
  const protections = new Map(Array.from(rules, (rule) => [rule, protectionOf(rule)]));
  let comparedCount = 0;
  for (const [rank, guarded] of matches.entries()) {
    const needed = [...(protections.get(guarded.target) ?? [])].filter(
      ([field]) => field !== "response" || !isCatchAll(guarded),
    );
    if (needed.length === 0) continue;
    for (const rival of matches.slice(0, rank).filter((one) => mayOverlap(guarded, one))) {
      const lost = needed.flatMap(([field, text]) =>
        protections.get(rival.target)?.get(field) === text ? [] : field,
      );
      if (lost.length > 0) overlaps.push({ guarded, rival, lost });
    }
    comparedCount += rank;
    if (comparedCount > MAX_COMPARED_PAIRS || overlaps.length > MAX_OVERLAPS)
      return { overlaps: overlaps.slice(0, MAX_OVERLAPS), isComplete: false };
  }
  return { overlaps, isComplete: true };
}

/** Serializes a rule's guard fields for comparison. All fixed responses are equal, since each blocks the backends. */
function protectionOf({ spec }: CompiledRule): Map<FilterField, string> {
  return new Map(
    mandatoryFiltersOf(spec).map((field) => [
      field,
      field === "response" ? "" : JSON.stringify(spec[field]),
    ]),
  );
}

/** Whether the match selects every path. A fixed response there, such as a 404 page, is a fallback and not a guard. */
function isCatchAll({ path, conditions }: CompiledMatch<CompiledRule>): boolean {
  return path === "" && conditions.length === 0;
}

/**
 * Warns that a rule bypasses another rule's access restrictions; `undefined` if third rules take all affected requests.
 * @param overlaps the overlaps between one pair of rules
 */
function describe(overlaps: readonly Overlap[], index: ServiceRules["index"]): string | undefined {
  let doubt: string | undefined;
  for (const { guarded, rival, lost } of overlaps) {
    const loss = `requests from rule ${guarded.target.name} without its ${lost.join(" and ")}`;
    let isCovered = false;
    for (const example of exampleRequestsFor(guarded, rival)) {
      const winner = index.find(example, example.path, () => example.caller);
      if (winner?.target === rival.target)
        return `rule ${rival.target.name} takes ${loss}, for example ${example.text}`;
      isCovered ||= winner !== undefined && coversOverlap(winner, [guarded, rival]);
    }
    if (!isCovered) doubt = `rule ${rival.target.name} may take ${loss}`;
  }
  return doubt;
}
