import type { Registry } from "../../../registry/core/registry.ts";
import { sweepIntervalMs } from "../../../registry/core/retention.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import type { RowDropsOf } from "../../../telemetry/core/bounded-table.ts";
import { hasNoInstanceFailure } from "../../../telemetry/core/request-rows.ts";
import type { ServiceTrafficStats } from "../../../telemetry/core/service-traffic-stats.ts";
import { BudgetedTally } from "../../../telemetry/core/traffic-budget.ts";
import {
  isToUnknownService,
  type OutboundTraffic,
  type ServiceTraffic,
} from "../../../telemetry/core/traffic-report.ts";
import { TrafficStore } from "../../../telemetry/core/traffic-store.ts";
import { UnreportedTrafficFinder } from "../../../telemetry/core/unreported-traffic.ts";
import type { TrafficCodec } from "../../../telemetry/wire/traffic-codec.ts";
import type { TopicPeers } from "../topic.ts";

/** How often agents' reports are summed and sent to the other replicas. */
const SHARE_MS = 1_000;

/** Receives each replica's traffic totals, as counted by callers and by serving instances. */
export interface TrafficListener {
  /** Such a service keeps all of its rows, however large the fleet is. */
  needsInstancesOf(key: ServiceKey): boolean;
  reported(sum: ServiceTraffic): void;
}

type Services = Pick<Registry, "services" | "retentionMs" | "missed">;

export interface TrafficPeers extends TopicPeers {
  readonly codec: TrafficCodec;
}

/** The mesh's traffic of the last hour, as reported by agents and instances. Replicas share their totals. */
export class MeshTraffic {
  readonly store: TrafficStore;
  readonly clock: Clock;
  readonly startedAtMs: number;
  readonly #replicaId: string;
  readonly #registry: Services;
  readonly #isExternal: (key: ServiceKey) => boolean;
  readonly #peers: TrafficPeers | undefined;
  readonly #own: BudgetedTally;
  readonly #unreported = new UnreportedTrafficFinder();
  readonly #listeners: TrafficListener[] = [];

  /** @param peers `undefined` for a standalone replica */
  constructor(
    clock: Clock,
    replicaId: string,
    registry: Services,
    peers: TrafficPeers | undefined,
    drops: ReplicaDropCounter,
    isExternal: (key: ServiceKey) => boolean,
  ) {
    this.#isExternal = isExternal;
    const dropsOf: RowDropsOf = (service) => (cause) =>
      drops.add("traffic_row", 1, cause, { service });
    this.store = new TrafficStore(dropsOf);
    this.#own = new BudgetedTally(dropsOf, (key) =>
      this.#listeners.some((one) => one.needsInstancesOf(key)),
    );
    this.#registry = registry;
    this.clock = clock;
    this.startedAtMs = clock.nowMs();
    this.#replicaId = replicaId;
    this.#peers = peers;
  }

  /** @returns a function that stops the timers and the subscription */
  start(): () => void {
    const ends = [
      repeatEvery(this.clock, SHARE_MS, () => this.#share()),
      repeatEvery(this.clock, sweepIntervalMs(this.#registry.retentionMs), () => this.#forget()),
    ];
    if (this.#peers !== undefined) ends.push(this.#hear(this.#peers));
    return () => {
      for (const end of ends) end();
    };
  }

  reported(traffic: ServiceTraffic): void {
    this.#own.add(
      isToUnknownService(traffic)
        ? this.store.unknown.bounded(traffic, this.clock.nowMs())
        : traffic,
    );
  }

  listen(listener: TrafficListener): void {
    this.#listeners.push(listener);
  }

  /** Returns `undefined` for a service without traffic during the last hour. */
  of(key: ServiceKey): ServiceTrafficStats | undefined {
    return this.store.of(key, this.clock.nowMs());
  }

  /** Lists the services that receive calls but are defined only by a Route, such as a gateway's service. */
  routedOnly(): ServiceKey[] {
    const nowMs = this.clock.nowMs();
    const called = this.store
      .services()
      .flatMap(([key, stats]) => (stats.isCalled(nowMs) ? key : []));
    return called.filter((key) => !this.#registry.services.has(key)).sort();
  }

  /** Records the traffic sums of other replicas. @returns a function that unsubscribes */
  #hear({ bus, subjects, codec, unreadable }: TrafficPeers): () => void {
    const subscription = bus.subscribe(subjects.all("traffic"), ({ payload }) => {
      const sums = codec.decode(payload);
      if (sums.length === 0 && payload.length > 0) unreadable?.("traffic");
      this.#record(sums, false);
    });
    return () => subscription.close();
  }

  /** Drops the history and metric series of idle services that no longer exist. */
  #forget(): void {
    const exists = (key: ServiceKey): boolean =>
      this.#registry.services.has(key) || this.#isExternal(key);
    this.store.forgetSilent(this.clock.nowMs(), exists, this.#registry.retentionMs);
  }

  #share(): void {
    const nowMs = this.clock.nowMs();
    const sums = this.#own.take(nowMs);
    this.#record(sums, true);
    for (const rest of this.#unreported.take(nowMs))
      this.store.record(rest, rest.isOwn ? "without-attempts" : "none", nowMs);
    this.store.secondPassed(nowMs);
    if (this.#peers === undefined || sums.length === 0) return;
    const { bus, subjects, codec } = this.#peers;
    const subject = subjects.of("traffic", this.#replicaId);
    for (const message of codec.encode(sums)) bus.publish(subject, message);
  }

  /** Keeps a service in the registry while its callers still fail to find an instance. */
  #noteMissed(sum: OutboundTraffic): void {
    const { namespace, service, hadInstances } = sum;
    const key = serviceKey(namespace, service);
    // A failing import must not create a local service, which would hide the import.
    const isKnown = (hadInstances && !splitImportKey(key)) || this.#registry.services.has(key);
    if (isKnown && hasNoInstanceFailure(sum)) this.#registry.missed(namespace, service);
  }

  #record(sums: readonly ServiceTraffic[], isOwn: boolean): void {
    const nowMs = this.clock.nowMs();
    for (const sum of sums) {
      if (isToUnknownService(sum)) {
        this.store.unknown.record(sum, isOwn, nowMs);
        continue;
      }
      this.store.record(sum, isOwn ? "all" : "none", nowMs);
      if (!sum.isServed) this.#noteMissed(sum);
      this.#unreported.add(sum, nowMs, isOwn);
      for (const listener of this.#listeners) listener.reported(sum);
    }
  }
}
