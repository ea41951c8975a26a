import { endpointClass, ORDINARY } from "../../../core/balancing/endpoint-class.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";
import { hasLabels } from "../../../core/routing/label-subset.ts";
import type { ServiceTraffic } from "../../../core/telemetry/traffic-report.ts";
import type { RolloutSpec } from "./core/rollout.ts";
import { samplesOf } from "./core/samples.ts";
import { StepTraffic } from "./core/step-traffic.ts";

/** One rollout as a replica follows it. Every replica counts, so that a new leader goes on without a gap. */
export class FollowedRollout {
  spec: RolloutSpec;
  traffic: StepTraffic;
  /** Of the last look. */
  healthyCount = 0;
  /** The leader's: the revision that every agent has, and whether it is asking for that, or writing. */
  deliveredRevision = 0;
  isAsking = false;
  isWriting = false;
  /** Whether each instance is of the new version. Those that left stay for the step, because their reports come later. */
  #isNew = new Map<string, boolean>();
  #healthyAtMs: number | undefined;

  constructor(spec: RolloutSpec, nowMs: number) {
    this.spec = spec;
    this.traffic = new StepTraffic(nowMs);
  }

  /** A step's counts begin when every agent has its share. */
  update(spec: RolloutSpec, nowMs: number): void {
    const isBegun = this.spec.state === "delivering" && spec.state === "observing";
    if (isBegun || spec.step !== this.spec.step) this.traffic = new StepTraffic(nowMs);
    if (spec.step !== this.spec.step) this.#isNew = new Map();
    this.spec = spec;
  }

  /** @returns for how long the new version has had no healthy instance; 0 before it had one */
  look(endpoints: readonly Endpoint[], nowMs: number): number {
    this.healthyCount = 0;
    for (const endpoint of endpoints) {
      const isNew = hasLabels(endpoint.metadata, this.spec.to);
      this.#isNew.set(endpoint.id, isNew);
      if (isNew && endpointClass(endpoint) === ORDINARY) this.healthyCount += 1;
    }
    if (this.healthyCount > 0) this.#healthyAtMs = nowMs;
    else if (this.spec.step > 0) this.#healthyAtMs ??= nowMs;
    return nowMs - (this.#healthyAtMs ?? nowMs);
  }

  count(traffic: ServiceTraffic, nowMs: number): void {
    const side = traffic.isServed ? "served" : "callers";
    for (const [id, sample] of samplesOf(traffic)) {
      const isNew = this.#isNew.get(id);
      if (isNew !== undefined) this.traffic.add(side, isNew, sample, nowMs);
    }
  }
}
