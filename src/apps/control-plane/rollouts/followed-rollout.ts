import type { Endpoint } from "../../../core/model/endpoint.ts";
import type { Labels } from "../../../core/routing/route-spec.ts";
import type { ServiceTraffic } from "../../../core/telemetry/traffic-report.ts";
import type { Absences } from "./core/rollout.ts";
import type { RolloutSpec } from "./core/rollout-spec.ts";
import { samplesOf } from "./core/samples.ts";
import { StepTraffic } from "./core/step-traffic.ts";
import { distinct, type Role, roleOf, versionsOf, withRole, works } from "./core/versions.ts";

/** Old versions that are remembered. A label whose value differs for each instance would have no end. */
const MAX_SEEN = 16;

/** After the way back from 100 %, reports still tell of the time in which the old version had no requests. */
const LATE_REPORTS_MS = 5_000;

/** One rollout as a replica follows it. Every replica counts, so that a new leader goes on without a gap. */
export class FollowedRollout {
  spec: RolloutSpec;
  traffic: StepTraffic;
  /** The old versions that it has had. */
  seen: readonly Labels[] = [];
  /** The leader's: the revision that every agent has, and whether it is asking for that. */
  deliveredRevision = 0;
  isAsking = false;
  /** Instances that left stay for the step, because their reports come later. */
  #roles = new Map<string, Role>();
  #wasHealthy = false;
  #countsFromMs = Number.NEGATIVE_INFINITY;
  #sinceMs: Record<keyof Absences, number>;

  constructor(spec: RolloutSpec, nowMs: number) {
    this.spec = spec;
    this.traffic = new StepTraffic(nowMs);
    this.#sinceMs = { neverMs: nowMs, freshGoneMs: nowMs, oldGoneMs: nowMs };
  }

  /** A step's counts begin when every agent has its share. */
  update(spec: RolloutSpec, nowMs: number): void {
    const isBegun = this.spec.state === "delivering" && spec.state === "observing";
    if (spec.step < this.spec.step) {
      this.traffic = new StepTraffic(nowMs);
      this.#countsFromMs = nowMs + LATE_REPORTS_MS;
    } else if (isBegun || spec.step > this.spec.step) this.traffic = this.traffic.next(nowMs);
    if (spec.step !== this.spec.step) this.#roles = new Map();
    this.spec = spec;
  }

  /** @param isComplete false while instances may exist that this replica does not list */
  poll(endpoints: readonly Endpoint[], nowMs: number, isComplete = true): Absences {
    const { spec } = this;
    for (const { id, metadata } of endpoints) this.#roles.set(id, roleOf(spec, metadata));
    const present = versionsOf(Object.keys(spec.to), withRole(spec, "old", endpoints));
    this.seen = distinct([...this.seen, ...present]).slice(-MAX_SEEN);
    const [isFresh, isOld] = [works(spec, "fresh", endpoints), works(spec, "old", endpoints)];
    this.#wasHealthy ||= isFresh || spec.step > 0;
    const lasted = (name: keyof Absences, holds: boolean): number => {
      if (!holds || !isComplete) this.#sinceMs[name] = nowMs;
      return nowMs - this.#sinceMs[name];
    };
    return {
      neverMs: lasted("neverMs", !this.#wasHealthy && spec.state !== "paused"),
      freshGoneMs: lasted("freshGoneMs", this.#wasHealthy && !isFresh && isOld),
      oldGoneMs: lasted("oldGoneMs", isFresh && !isOld),
    };
  }

  count(traffic: ServiceTraffic, nowMs: number): void {
    if (nowMs < this.#countsFromMs) return;
    const side = traffic.isServed ? "served" : "callers";
    for (const [id, samples] of samplesOf(traffic)) {
      const role = this.#roles.get(id);
      if (role === "fresh" || role === "old") this.traffic.add(side, role, samples, nowMs);
    }
  }
}
