import { roleOf } from "../../../../routing/core/rollout-roles.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { type RolloutSpec, settlingMs } from "./rollout-spec.ts";
import type { CountingSide, RolloutVersion } from "./step-traffic.ts";
import { isHealthy } from "./versions.ts";

/** The share of the new version's instances that must be healthy, unless the old version has fewer. */
const NEEDED_SHARE = 0.75;

/** A version is crashing if all of its instances have failed once on average, and there are this many failures more. */
const EXTRA_LOSSES = 2;

/** An instance may be slow until it has had this many requests, and `settlingMs` has passed since the first. */
const WARM_UP_REQUESTS = 200;

/** What a version's instances show about whether it can carry the service. */
export interface VersionCapacity {
  /** The new version's instances, including those that have disappeared without a drain. */
  readonly expected: number;
  readonly healthy: number;
  /** The healthy instances, less one for each recent failure. */
  readonly steady: number;
  readonly needed: number;
  /** The most healthy instances that the old version has had. */
  readonly ofOld: number;
  /** The failures within the step's timeout, if there are so many that the version keeps crashing; otherwise 0. */
  readonly crashes: number;
}

export const NO_CAPACITY: VersionCapacity = {
  expected: 0,
  healthy: 0,
  steady: 0,
  needed: 1,
  ofOld: 0,
  crashes: 0,
};

export function canCarry({ steady, needed }: VersionCapacity): boolean {
  return steady >= needed;
}

/** Describes the instances of a version that cannot carry the service. */
export function describeShortage({ expected, healthy, needed }: VersionCapacity): string {
  return healthy < needed
    ? `only ${healthy} of the new version's ${expected} instances ${healthy === 1 ? "is" : "are"} healthy, and it needs ${needed}`
    : "instances of the new version have recently failed or restarted";
}

interface Process {
  readonly version: RolloutVersion;
  readonly registrationId: string;
  isHealthy: boolean;
  /** An operator or a deploy has taken the instance out of service. */
  isLeaving: boolean;
  readonly requests: Record<CountingSide, number>;
  firstRequestAtMs: number | undefined;
}

/** Follows the processes of both versions during one rollout: their failures, and their warm-up. */
export class VersionInstances {
  capacity = NO_CAPACITY;
  #processes = new Map<string, Process>();
  /** The times at which a healthy instance failed its health check, restarted or disappeared without a drain. */
  #losses: { readonly version: RolloutVersion; readonly atMs: number }[] = [];

  /** @param isComplete false while instances may exist that this replica does not list */
  observe(
    spec: RolloutSpec,
    endpoints: readonly Endpoint[],
    nowMs: number,
    isComplete: boolean,
  ): void {
    const present = new Map<string, Process>();
    let departures = 0;
    for (const endpoint of endpoints) {
      const process = this.#processOf(spec, endpoint);
      if (process === undefined) continue;
      if (this.#update(process, endpoint, nowMs)) departures += 1;
      present.set(endpoint.id, process);
    }
    for (const [id, process] of isComplete ? this.#processes : [])
      if (process.isHealthy && present.get(id) !== process) this.#lose(process, nowMs);
    this.#processes = present;
    this.#losses = this.#losses.filter(({ atMs }) => nowMs - atMs < spec.stepTimeoutMs);
    this.capacity = this.#measure(spec, departures, nowMs);
  }

  /** Counts an instance's requests. @returns whether it had its warm-up before them */
  served(spec: RolloutSpec, id: string, side: CountingSide, count: number, nowMs: number): boolean {
    const process = this.#processes.get(id);
    if (process === undefined || count === 0) return false;
    process.firstRequestAtMs ??= nowMs;
    const hasEnough = process.requests[side] >= WARM_UP_REQUESTS;
    process.requests[side] += count;
    return hasEnough && nowMs - process.firstRequestAtMs >= settlingMs(spec);
  }

  #processOf(spec: RolloutSpec, endpoint: Endpoint): Process | undefined {
    const { id, metadata, registrationId } = endpoint;
    const version = roleOf(spec, metadata);
    if (version !== "fresh" && version !== "old") return undefined;
    const known = this.#processes.get(id);
    if (known?.version === version && known.registrationId === registrationId) return known;
    // An instance that is first seen with the weight 0 has not left, so it starts as leaving.
    const state = { isHealthy: false, isLeaving: true, firstRequestAtMs: undefined };
    return { version, registrationId, requests: { callers: 0, served: 0 }, ...state };
  }

  /** @returns whether an instance of the new version has just been taken out of service */
  #update(process: Process, endpoint: Endpoint, nowMs: number): boolean {
    const wasLeaving = process.isLeaving;
    if (process.isHealthy && endpoint.state === "unhealthy") this.#lose(process, nowMs);
    process.isLeaving = endpoint.state === "draining" || endpoint.weight === 0;
    process.isHealthy = isHealthy(endpoint);
    return process.version === "fresh" && process.isLeaving && !wasLeaving;
  }

  #lose({ version }: Process, atMs: number): void {
    this.#losses.push({ version, atMs });
  }

  #measure(spec: RolloutSpec, departures: number, nowMs: number): VersionCapacity {
    const all = [...this.#processes.values()];
    const fresh = all.filter(({ version, isLeaving }) => version === "fresh" && !isLeaving);
    const healthy = fresh.filter((one) => one.isHealthy).length;
    const expected = Math.max(fresh.length, this.capacity.expected - departures);
    const healthyOld = all.filter((one) => one.version === "old" && one.isHealthy).length;
    const ofOld = Math.max(healthyOld, this.capacity.ofOld);
    // Failures that the old version has too come from the machines or from a dependency.
    const lossesWithin = (ms: number): number => {
      const recent = this.#losses.filter(({ atMs }) => nowMs - atMs < ms);
      const own = recent.filter(({ version }) => version === "fresh").length;
      return Math.max(0, Math.round(own - ((recent.length - own) * expected) / Math.max(1, ofOld)));
    };
    const losses = lossesWithin(spec.stepTimeoutMs);
    const share = Math.max(1, Math.ceil(NEEDED_SHARE * expected));
    return {
      expected,
      healthy,
      steady: Math.min(healthy, Math.max(0, expected - lossesWithin(settlingMs(spec)))),
      needed: ofOld === 0 ? share : Math.min(share, ofOld),
      ofOld,
      crashes: losses >= expected + EXTRA_LOSSES ? losses : 0,
    };
  }
}
