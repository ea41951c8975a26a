import {
  advanced,
  DEFAULT_PLAN,
  isOver,
  type RolloutSpec,
  started,
} from "../../src/apps/control-plane/rollouts/core/rollout.ts";
import { FollowedRollout } from "../../src/apps/control-plane/rollouts/followed-rollout.ts";
import { newFastRandom } from "../../src/core/model/fast-random.ts";
import type { Random } from "../../src/core/model/random.ts";
import { halfBucketOf } from "../../src/core/telemetry/latency-histogram.ts";

/** Rollouts with the default plan in virtual time: the leader's own decisions, on random requests. */

export interface NewVersion {
  readonly failedShare: number;
  /** Times the old version's latency. */
  readonly slowness: number;
  readonly isAsked: boolean;
}

const OLD: NewVersion = { failedShare: 0.005, slowness: 1, isAsked: true };
const REQUESTS_A_SECOND = 100;
const MAX_STEP_MS = 600_000;

export const NEW_VERSIONS = {
  good: OLD,
  errors: { ...OLD, failedShare: 0.05 },
  slow: { ...OLD, slowness: 3 },
  silent: { ...OLD, isAsked: false },
};

/** @returns the last state; `observing` when a step had no verdict within ten minutes */
function simulateRollout(seed: number, version: NewVersion): RolloutSpec["state"] {
  const random = newFastRandom(seed);
  // Log-normal latencies: a median of 5 to 200 ms, from narrow to a p99 that is ten times the median.
  const shape = { medianMs: 5 * 40 ** random(), sigma: 0.2 + 0.8 * random() };
  const [old, fresh] = [OLD, version].map((one) => requestsOf(one, shape, random)) as [
    Requests,
    Requests,
  ];
  const rollout = new FollowedRollout(
    started({ ...DEFAULT_PLAN, to: { version: "v2" } }, undefined, [], 0),
    0,
  );
  for (let nowMs = 1_000; ; nowMs += 1_000) {
    const { spec, traffic } = rollout;
    if (isOver(spec) || nowMs - spec.changedAtMs > MAX_STEP_MS) return spec.state;
    const share = version.isAsked ? (spec.percent ?? 0) / 100 : 0;
    let count = 0;
    for (let i = 0; share > 0 && i < REQUESTS_A_SECOND; i++) if (random() < share) count += 1;
    if (count > 0) traffic.add("callers", true, fresh(count), nowMs);
    if (share > 0 || nowMs <= 60_000)
      traffic.add("callers", false, old(REQUESTS_A_SECOND - count), nowMs);
    const next = advanced(spec, {
      nowMs,
      wallMs: nowMs,
      traffic,
      isDelivered: true,
      goneMs: 0,
      instances: [],
    });
    if (next !== undefined) rollout.update(next, nowMs);
  }
}

type Requests = ReturnType<typeof requestsOf>;

/** Evenly spaced quantiles of the standard normal distribution, by a logistic approximation. */
const NORMAL = Array.from({ length: 1_024 }, (_, i) => Math.log((i + 0.5) / (1_023.5 - i)) / 1.702);

function requestsOf(
  { failedShare, slowness }: NewVersion,
  { medianMs, sigma }: { medianMs: number; sigma: number },
  random: Random,
) {
  const halves = NORMAL.map((z) => halfBucketOf(slowness * medianMs * Math.exp(sigma * z)));
  const length = Math.max(...halves) + 1;
  return (requests: number) => {
    let failed = 0;
    const latency: number[] = Array(length).fill(0);
    for (let i = 0; i < requests; i++) {
      const isFailed = random() < failedShare;
      const half = halves[Math.floor(random() * halves.length)] ?? 0;
      if (isFailed) failed += 1;
      else latency[half] = (latency[half] ?? 0) + 1;
    }
    return { requests, failed, latency };
  };
}

/** How often each state is the last one, with the seeds from 1. */
export function simulateRollouts(
  count: number,
  version: NewVersion,
): Partial<Record<RolloutSpec["state"], number>> {
  const states: Partial<Record<RolloutSpec["state"], number>> = {};
  for (let seed = 1; seed <= count; seed++) {
    const state = simulateRollout(seed, version);
    states[state] = (states[state] ?? 0) + 1;
  }
  return states;
}
