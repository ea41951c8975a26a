import { newFastRandom } from "../../shared/core/fast-random.ts";
import type { Locality } from "../../shared/core/instance.ts";
import type { PriorityLevel } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { PolicyName } from "./policy.ts";
import { PolicyByLevel } from "./policy-by-level.ts";
import { MAX_REPORTS } from "./report-pool.ts";

/** With this many picks, the standard error of a share is at most 0.8 %. */
const MAX_PICKS = 4_000;

/** Policies that may scan all endpoints per pick. Fewer picks are simulated, because simulation blocks the agent. */
const SCANNING: ReadonlySet<PolicyName> = new Set(["least_request_full_scan", "source_hash"]);
const MAX_ENDPOINTS_SEEN = 500_000;

/** The number of uncounted warm-up picks, in which `adaptive` learns how many endpoints report, and their typical load. */
const WARM_UP = 250;

/** An arbitrary fixed seed, so that the same state gives the same result. */
const SEED = 1;

export interface PickSimulationInput {
  readonly policy: PolicyName;
  readonly nowMs: number;
  /** The agent's locality. Default: unknown. */
  readonly locality?: Locality | undefined;
}

export interface PickShares {
  /** Each endpoint's share of the picks, 0 to 1. Endpoints that were never picked are omitted. */
  readonly shares: ReadonlyMap<EndpointLoad, number>;
  readonly picks: number;
}

/**
 * Estimates each candidate's probability of getting the next request, by simulating the pick many times. Hashing
 * policies get random keys.
 */
export function simulatePickShares(
  { policy: name, locality, nowMs }: PickSimulationInput,
  levels: readonly PriorityLevel[],
): PickShares {
  const candidates = levels.flatMap(({ loads }) => loads);
  const policies = new PolicyByLevel(name, { locality });
  const random = newFastRandom(SEED);
  const reports = unusedReports(candidates);
  const picker = policies.update(levels);
  const pick = (): EndpointLoad | undefined => {
    // Put the load reports back, because the previous pick consumed one.
    for (const { load, report, atMs } of reports) policies.reported(load, report, atMs);
    return picker.pick(nowMs, random, Math.floor(random() * 2 ** 32));
  };
  if (reports.length > 0) for (let i = 0; i < WARM_UP; i++) pick();
  const picks = SCANNING.has(name) ? scansOf(candidates.length) : MAX_PICKS;
  const counts = new Map<EndpointLoad, number>();
  for (let i = 0; i < picks; i++) {
    const load = pick();
    if (load !== undefined) counts.set(load, (counts.get(load) ?? 0) + 1);
  }
  const shares = new Map(Array.from(counts, ([load, count]) => [load, count / picks]));
  return { shares, picks };
}

function scansOf(endpointCount: number): number {
  return Math.min(MAX_PICKS, Math.ceil(MAX_ENDPOINTS_SEEN / Math.max(1, endpointCount)));
}

/** Returns the most recent reports that no pick has consumed, oldest first. */
function unusedReports(candidates: readonly EndpointLoad[]) {
  return candidates
    .flatMap((load) => {
      const { report, reportedAtMs: atMs, isReportUsed } = load;
      return report === undefined || isReportUsed ? [] : [{ load, report, atMs }];
    })
    .sort((a, b) => a.atMs - b.atMs)
    .slice(-MAX_REPORTS);
}
