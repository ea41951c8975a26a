import { z } from "zod";
import { machineOfPeer } from "../../../diagnosis/incidents/grouping.ts";
import { trafficThresholds } from "../../../diagnosis/traffic-rules.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { MeshHealth } from "../../../telemetry/core/health/mesh-health.ts";
import { TRAFFIC_SYMPTOMS } from "../../../telemetry/core/health/service-health.ts";
import type { OutboundTraffic } from "../../../telemetry/core/traffic-report.ts";
import type { AlarmFactsSource } from "./alarm-facts.ts";
import type { RuleSettings } from "./core/alarm-tracker.ts";

/** Ends the shared symptom of one operation's incident, so that no replica takes it for one of the whole service. */
const OF_OPERATION = "-operation";

/** An incident as replicas share and save it. */
export const sharedIncidentSchema = z
  .object({
    service: z.string(),
    /** Any text is valid, because a newer replica may know more symptoms. */
    symptom: z.string(),
    failures: z.number().positive(),
    total: z.number(),
    durationMs: z.number(),
    /** In milliseconds since 1970. */
    lastFailureAtMs: z.number(),
    missingSuccesses: z.number(),
    operation: z.string(),
    cause: z.string(),
    /** For the symptom `slow`, the latency threshold that the requests exceeded. */
    aboveMs: z.number().optional(),
    usualPauseMs: z.number().optional(),
    /** For one operation, the share of the service's requests that its failures make up. */
    serviceShare: z.number().optional(),
  })
  .refine(({ failures, total }) => failures <= total);

export type SharedIncident = z.infer<typeof sharedIncidentSchema>;

/** The calls to an unknown name or to a service without instances, as replicas share and save them. */
export const sharedUnknownNameSchema = z.object({
  name: z.string(),
  source: z.string(),
  count: z.number(),
  usualPauseMs: z.number(),
  /** In milliseconds since 1970. */
  lastCallAtMs: z.number(),
});

export type SharedUnknownName = z.infer<typeof sharedUnknownNameSchema>;

/**
 * Feeds a replica's traffic to `MeshHealth`, and imports and exports its incidents. Without the import, a restarted
 * replica would consider a rarely called service healthy until enough requests have failed again.
 */
export class TrafficIncidentMonitor {
  readonly health = new MeshHealth(trafficThresholds());
  readonly #plane: AlarmFactsSource;
  readonly #clock: Clock;

  constructor(plane: AlarmFactsSource, clock: Clock) {
    this.#plane = plane;
    this.#clock = clock;
  }

  reconfigure(rules: Readonly<Record<string, RuleSettings>>): void {
    this.health.setThresholds(trafficThresholds((id) => rules[id]?.limit));
  }

  /** @returns a function that stops observing the traffic */
  start(): () => void {
    const {
      store: { observers },
      agentObservers,
    } = this.#plane.traffic;
    const { paths, losses } = this.health;
    const recordPath = (traffic: OutboundTraffic, peer: string): void => {
      if (paths.isWatching) paths.record(traffic, machineOfPeer(peer), this.#clock.nowMs());
      for (const packets of traffic.packets) losses.record(packets, this.#clock.nowMs());
    };
    agentObservers.add(recordPath);
    const record = this.health.record.bind(this.health);
    observers.add(record);
    return () => {
      observers.delete(record);
      agentObservers.delete(recordPath);
    };
  }

  /** Forgets removed services, and returns the incidents of the others. */
  poll(): SharedIncident[] {
    const { discovery, replica } = this.#plane;
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    const mayExist = (key: ServiceKey): boolean =>
      replica.registry.services.has(key) || discovery.find(key)?.exists || !discovery.isSettled;
    this.health.forgetMissing(mayExist, nowMs);
    return this.health
      .incidents(mayExist, nowMs)
      .map(({ sinceLastFailureMs, isOfOperation, ...incident }) => ({
        ...incident,
        ...(isOfOperation && { symptom: incident.symptom + OF_OPERATION }),
        ...(incident.symptom === "slow" && { aboveMs: this.health.thresholds.slow }),
        lastFailureAtMs: Math.round(wallMs - sinceLastFailureMs),
      }));
  }

  unknownNames(): SharedUnknownName[] {
    return this.#plane.traffic.store.unknown
      .ongoing(this.#clock.nowMs())
      .map(({ sinceLastMs, ...calls }) => ({
        ...calls,
        lastCallAtMs: Math.round(this.#clock.wallMs() - sinceLastMs),
      }));
  }

  /** Returns the services that have no instances but are still called. A restarted registry does not list them. */
  emptyServices(): SharedUnknownName[] {
    const { services } = this.#plane.replica.registry;
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    return [...this.health.services].flatMap(([name, health]) => {
      if (services.get(name)?.records.size !== 0 || !health.hasFailingCallers(nowMs)) return [];
      const { sinceLastMs, ...calls } = health.failedCalls(nowMs);
      return { name, source: "", ...calls, lastCallAtMs: Math.round(wallMs - sinceLastMs) };
    });
  }

  adoptEmptyServices(shared: readonly SharedUnknownName[] = []): void {
    const { registry } = this.#plane.replica;
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    for (const { name, lastCallAtMs, ...calls } of shared) {
      const key = name as ServiceKey;
      const health = this.health.findOrAdd(key, nowMs);
      health.adoptFailedCalls({ ...calls, sinceLastMs: Math.max(0, wallMs - lastCallAtMs) }, nowMs);
      if (registry.services.has(key) || !health.hasFailingCallers(nowMs)) continue;
      const { namespace, service } = splitServiceKey(key);
      registry.missed(namespace, service);
    }
  }

  adoptUnknownNames(shared: readonly SharedUnknownName[] = []): void {
    for (const { lastCallAtMs, ...calls } of shared) {
      const sinceLastMs = Math.max(0, this.#clock.wallMs() - lastCallAtMs);
      this.#plane.traffic.store.unknown.adopt({ ...calls, sinceLastMs }, this.#clock.nowMs());
    }
  }

  adopt(shared: readonly SharedIncident[]): void {
    const incidents = shared.flatMap(({ lastFailureAtMs, aboveMs, ...incident }) => {
      // Requests that exceeded a lower latency threshold may be within this replica's threshold.
      if (aboveMs !== undefined && aboveMs < this.health.thresholds.slow) return [];
      const isOfOperation = incident.symptom.endsWith(OF_OPERATION);
      const symptom = TRAFFIC_SYMPTOMS.find(
        (one) => one === incident.symptom.replace(OF_OPERATION, ""),
      );
      const sinceLastFailureMs = Math.max(0, this.#clock.wallMs() - lastFailureAtMs);
      const service = incident.service as ServiceKey;
      return symptom === undefined
        ? []
        : { ...incident, service, symptom, sinceLastFailureMs, isOfOperation };
    });
    this.health.adopt(incidents, this.#clock.nowMs());
  }
}
