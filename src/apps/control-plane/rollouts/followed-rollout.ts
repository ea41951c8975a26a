import { type RolloutRole, roleOf } from "../../../routing/core/rollout-roles.ts";
import type { Labels } from "../../../routing/core/route-spec.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import { OutageFilter } from "./core/outage-filter.ts";
import { RecentInstanceTraffic } from "./core/recent-use.ts";
import {
  canRollBack,
  compareStepTraffic,
  comparisonOptionsOf,
  failsTooOften,
  type InstanceFacts,
  type VersionDowntimes,
} from "./core/rollout.ts";
import { isFirstRelease, isRolloutFinished, type RolloutSpec } from "./core/rollout-spec.ts";
import { sumSamples } from "./core/sample.ts";
import { samplesByInstance } from "./core/samples.ts";
import { type InstanceSamples, StepTraffic } from "./core/step-traffic.ts";
import type { RolloutContext } from "./core/transitions.ts";
import { canCarry, VersionInstances } from "./core/version-instances.ts";
import {
  distinctVersions,
  hasHealthyInstance,
  instancesInRole,
  isHealthy,
  versionsOf,
} from "./core/versions.ts";

/** Limits the remembered old versions, because a label may have a different value for each instance. */
const MAX_SEEN = 16;

/** For this long after traffic has moved between the versions, reports still describe the time before the move. */
const LATE_REPORTS_MS = 5_000;

/** A replica's live state of one rollout. Every replica counts traffic, so a new leader continues without a gap. */
export class FollowedRollout {
  spec: RolloutSpec;
  traffic: StepTraffic;
  use: RecentInstanceTraffic;
  readonly instances = new VersionInstances();
  seen: readonly Labels[] = [];
  /** Leader only: the revision that every agent has applied. `isAsking` is true while agents are being queried. */
  deliveredRevision = 0;
  isAsking = false;
  /** Roles by instance id. Removed instances are kept for the step, because their reports arrive late. */
  #roles = new Map<string, RolloutRole>();
  /** The samples reported since the last poll. */
  #counted: InstanceSamples[] = [];
  readonly #ejected = new Set<string>();
  #outages = new OutageFilter();
  #wasHealthy = false;
  #wasOldDown = false;
  #countsFromMs = Number.NEGATIVE_INFINITY;
  #polledAtMs: number;
  #sinceMs: Record<keyof VersionDowntimes, number>;

  constructor(spec: RolloutSpec, nowMs: number) {
    this.spec = spec;
    this.traffic = new StepTraffic(spec.stepTimeMs, nowMs);
    this.use = new RecentInstanceTraffic(nowMs + LATE_REPORTS_MS);
    this.#polledAtMs = nowMs;
    this.#sinceMs = {
      shortMs: nowMs,
      freshGoneMs: nowMs,
      oldGoneMs: nowMs,
      carriesMs: nowMs,
      calmMs: nowMs,
    };
  }

  /** Applies a newly stored spec. Traffic counts for a step only once every agent uses the step's traffic split. */
  update(spec: RolloutSpec, nowMs: number): void {
    const isBegun = this.spec.state === "delivering" && spec.state === "observing";
    if (spec.step < this.spec.step) {
      this.#countInto(new StepTraffic(spec.stepTimeMs, nowMs));
      this.#countsFromMs = nowMs + LATE_REPORTS_MS;
    } else if (isBegun || spec.step > this.spec.step) this.#countInto(this.traffic.next(nowMs));
    if (isRolloutFinished(spec) && spec.state !== this.spec.state)
      this.use = new RecentInstanceTraffic(nowMs + LATE_REPORTS_MS);
    if (spec.step !== this.spec.step) this.#roles = new Map();
    this.spec = spec;
  }

  /** Leaves out a pause of this replica, because a time in which nothing was observed proves nothing about a version. */
  skip(pausedMs: number, nowMs: number): void {
    this.traffic.skip(pausedMs, nowMs);
    this.#polledAtMs = Math.min(nowMs, this.#polledAtMs + pausedMs);
    for (const name of Object.keys(this.#sinceMs) as (keyof VersionDowntimes)[])
      this.#sinceMs[name] = Math.min(nowMs, this.#sinceMs[name] + pausedMs);
  }

  /** @param isComplete false while instances may exist that this replica does not list */
  poll(endpoints: readonly Endpoint[], nowMs: number, isComplete = true): InstanceFacts {
    const { spec } = this;
    for (const { id, metadata } of endpoints) this.#roles.set(id, roleOf(spec, metadata));
    const present = versionsOf(Object.keys(spec.to), instancesInRole(spec, "old", endpoints));
    this.seen = distinctVersions([...this.seen, ...present]).slice(-MAX_SEEN);
    const [isFresh, isOld] = [
      hasHealthyInstance(spec, "fresh", endpoints),
      hasHealthyInstance(spec, "old", endpoints),
    ];
    if (!isRolloutFinished(spec)) {
      this.instances.observe(spec, endpoints, nowMs, isComplete);
      this.#commit(endpoints, nowMs);
      if (isOld || isFirstRelease(spec)) this.#alignPeriods(isFresh, isOld, nowMs);
    }
    this.#wasOldDown = !isOld && (isComplete || this.#wasOldDown);
    this.#wasHealthy ||= isFresh || (spec.step > 0 && !isFirstRelease(spec));
    const lasted = (name: keyof VersionDowntimes, holds: boolean): number => {
      if (!holds || !isComplete) this.#sinceMs[name] = nowMs;
      return nowMs - this.#sinceMs[name];
    };
    const { capacity } = this.instances;
    // An outage of the old version suspends the wait. An old version that keeps restarting must not restart it.
    if (!canRollBack(spec, endpoints)) this.#sinceMs.shortMs += nowMs - this.#polledAtMs;
    this.#polledAtMs = nowMs;
    const isShort = !canCarry(capacity) && spec.state !== "paused";
    return {
      capacity,
      carriesMs: lasted("carriesMs", canCarry(capacity)),
      calmMs: lasted("calmMs", !this.isInOutage(nowMs)),
      shortMs: lasted("shortMs", isShort),
      freshGoneMs: lasted("freshGoneMs", this.#wasHealthy && !isFresh && isOld),
      oldGoneMs: lasted("oldGoneMs", isFresh && !isOld),
    };
  }

  /** Returns what this replica has observed, as the context of a change. */
  observed(
    members: readonly Endpoint[],
    nowMs: number,
  ): Pick<RolloutContext, "seen" | "isFailingAlone"> {
    const { spec, seen, traffic } = this;
    const isAlone = !isRolloutFinished(spec) && !hasHealthyInstance(spec, "old", members);
    const isFailingAlone = isAlone && failsTooOften(spec, compareStepTraffic(spec, traffic, nowMs));
    return { seen, isFailingAlone };
  }

  count(traffic: ServiceTraffic, nowMs: number): void {
    const side = traffic.isServed ? "served" : "callers";
    this.use.add(side, traffic.endpoints, nowMs);
    if (isRolloutFinished(this.spec) || nowMs < this.#countsFromMs) return;
    for (const { id, ejectedBy } of traffic.endpoints) if (ejectedBy > 0) this.#ejected.add(id);
    const byId = new Map(traffic.endpoints.map(({ id, connections }) => [id, connections]));
    for (const [id, samples] of samplesByInstance(traffic)) {
      const version = this.#roles.get(id);
      const connections = byId.get(id);
      if (!(samples.size > 0 || connections) || (version !== "fresh" && version !== "old"))
        continue;
      const isWarm =
        version === "fresh" &&
        this.instances.served(this.spec, id, side, sumSamples(samples).requests, nowMs);
      this.#counted.push({ side, version, samples, isWarm, connections });
    }
  }

  /** Whether both versions are failing, so that their requests are not compared. */
  isInOutage(nowMs: number): boolean {
    return this.#outages.isInOutage(nowMs);
  }

  #commit(endpoints: readonly Endpoint[], nowMs: number): void {
    const { percent = 100 } = this.spec;
    const old = instancesInRole(this.spec, "old", endpoints).filter(isHealthy);
    const isOldEjected = old.length > 0 && old.every(({ id }) => this.#ejected.has(id));
    const batch = { atMs: nowMs, counted: this.#counted, isOldEjected };
    this.#counted = [];
    this.#ejected.clear();
    const passed = percent === 100 ? [batch] : this.#outages.pass(batch, percent);
    const counted = passed.flatMap((one) => one.counted);
    for (const one of counted) this.traffic.add(one, nowMs);
    if (counted.length > 0) this.traffic.reviewWarmUp(comparisonOptionsOf(this.spec), nowMs);
  }

  /**
   * Restarts the counts when a version becomes healthy. Both versions are then compared over the same period, so a
   * shared fault does not bias the comparison.
   */
  #alignPeriods(isFresh: boolean, isOld: boolean, nowMs: number): void {
    const { spec, traffic } = this;
    if (isFresh && !this.#wasHealthy) this.#countInto(traffic.next(nowMs));
    else if (
      isOld &&
      this.#wasOldDown &&
      compareStepTraffic(spec, traffic, nowMs).verdict.kind !== "pass"
    ) {
      this.#countInto(traffic.restarted(nowMs));
      this.#countsFromMs = nowMs + LATE_REPORTS_MS;
    }
  }

  #countInto(traffic: StepTraffic): void {
    this.traffic = traffic;
    this.#counted = [];
    this.#outages = new OutageFilter();
  }
}
