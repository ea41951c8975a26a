import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import type { OutboundTraffic } from "../traffic-report.ts";
import { MachinePaths } from "./machine-paths.ts";
import { PacketLosses } from "./packet-losses.ts";
import {
  ServiceHealth,
  TRAFFIC_SYMPTOMS,
  type TrafficIncident,
  type TrafficSymptom,
  type TrafficThresholds,
} from "./service-health.ts";

/** How long an idle service that does not exist is kept. After a restart, its instances may still register again. */
const MISSING_SERVICE_KEPT_MS = 600_000;

export interface ServiceIncident extends Omit<TrafficIncident, "earlier"> {
  readonly service: ServiceKey;
  readonly symptom: TrafficSymptom;
}

/** Holds the `ServiceHealth` of every service that has received traffic. */
export class MeshHealth {
  readonly paths = new MachinePaths();
  readonly losses = new PacketLosses();
  #thresholds: TrafficThresholds;
  readonly #services = new Map<ServiceKey, ServiceHealth>();

  constructor(thresholds: TrafficThresholds) {
    this.#thresholds = thresholds;
  }

  get services(): ReadonlyMap<ServiceKey, ServiceHealth> {
    return this.#services;
  }

  get thresholds(): TrafficThresholds {
    return this.#thresholds;
  }

  setThresholds(thresholds: TrafficThresholds): void {
    this.#thresholds = thresholds;
    for (const health of this.#services.values()) health.setThresholds(thresholds);
  }

  record(traffic: OutboundTraffic, nowMs: number): void {
    const key = serviceKey(traffic.namespace, traffic.service);
    const health = this.findOrAdd(key, nowMs);
    for (const id of health.record(traffic, nowMs)) this.paths.watch(key, id, health.countDelayed);
  }

  /** @param exists omits the services that no longer exist, so that replicas do not keep passing their incidents on */
  incidents(exists: (key: ServiceKey) => boolean, nowMs: number): ServiceIncident[] {
    const all = [...this.#services].flatMap(([service, health]) => {
      const incidents = exists(service) ? health.incidents(nowMs) : {};
      return TRAFFIC_SYMPTOMS.flatMap((symptom) => {
        const incident = incidents[symptom];
        return incident === undefined ? [] : { ...incident, service, symptom };
      });
    });
    // The further operations of a service come last, because only the start of a long list is shared.
    return [
      ...all.map(({ earlier: _, ...incident }) => incident),
      ...all.flatMap(({ earlier = [], service, symptom }) =>
        earlier.map((incident) => ({ ...incident, service, symptom })),
      ),
    ];
  }

  /** Continues the incidents of another replica, or those that this replica saved before its restart. */
  adopt(incidents: readonly ServiceIncident[], nowMs: number): void {
    for (const { service, symptom, ...incident } of incidents)
      this.findOrAdd(service, nowMs).adopt(symptom, incident, nowMs);
  }

  forgetMissing(exists: (key: ServiceKey) => boolean, nowMs: number): void {
    for (const [key, health] of this.#services) {
      health.forgetIdle(nowMs);
      if (nowMs - health.usedAtMs > MISSING_SERVICE_KEPT_MS && !exists(key))
        this.#services.delete(key);
    }
    this.paths.review((key, id) => this.#services.get(key)?.breakdown.suspicionOf(id, nowMs) ?? 0);
  }

  findOrAdd(key: ServiceKey, nowMs: number): ServiceHealth {
    const health = this.#services.getOrInsertComputed(
      key,
      () => new ServiceHealth(this.#thresholds),
    );
    health.usedAtMs = nowMs;
    return health;
  }
}
