import type { Registry } from "../../../registry/core/registry.ts";
import { sweepIntervalMs } from "../../../registry/core/retention.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { BoundedTable, type RowDropsOf } from "../../../telemetry/core/bounded-table.ts";
import {
  delayedBy,
  isOutdated,
  MAX_DELAY_MS,
  ReportDelays,
} from "../../../telemetry/core/late-reports.ts";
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

/** After a pause, this replica takes about this long to read the reports that have piled up in its sockets. */
const CATCH_UP_MS = 500;

/** Far more replicas than a cluster has. */
const MAX_PEERS = 100;

/** Receives each replica's current traffic totals, as counted by callers and by serving instances. */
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
  /** Each observer receives the current calls of this replica's agents, before the reports are summed. */
  readonly agentObservers = new Set<(traffic: OutboundTraffic, peer: string) => void>();
  readonly #replicaId: string;
  readonly #registry: Services;
  readonly #isExternal: (key: ServiceKey) => boolean;
  readonly #peers: TrafficPeers | undefined;
  readonly #own: BudgetedTally;
  readonly #unreported = new UnreportedTrafficFinder();
  readonly #listeners: TrafficListener[] = [];
  readonly #peerDelays = new BoundedTable<ReportDelays>(MAX_PEERS, "evict");
  /** Added to the monotonic time for peers, which would take a clock that restarts with the process for a delay. */
  readonly #clockOriginMs: number;
  #ranAtMs: number | undefined;
  #pause: { readonly lengthMs: number; readonly endedAtMs: number } | undefined;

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
    this.#clockOriginMs = clock.wallMs() - this.startedAtMs;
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

  /** @param peer the address of the reporting agent's connection */
  reported(given: ServiceTraffic, peer?: string): void {
    const nowMs = this.clock.nowMs();
    const traffic = given.late ? given : delayedBy(given, this.#pauseDelayMs(nowMs));
    if (peer !== undefined && !traffic.isServed && !isOutdated(traffic))
      for (const observe of this.agentObservers) observe(traffic, peer);
    this.#own.add(
      isToUnknownService(traffic) ? this.store.unknown.bounded(traffic, nowMs) : traffic,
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
    const subscription = bus.subscribe(subjects.all("traffic"), ({ subject, payload }) => {
      const { sums, sentAtMs } = codec.decode(payload);
      if (sums.length === 0 && payload.length > 0) unreadable?.("traffic");
      const nowMs = this.clock.nowMs();
      const delays = this.#peerDelays.use(subject, () => new ReportDelays(), nowMs);
      const delayMs = delays?.of(sentAtMs, nowMs) || this.#pauseDelayMs(nowMs);
      this.#record(
        sums.map((sum) => delayedBy(sum, delayMs)),
        false,
      );
    });
    return () => subscription.close();
  }

  /** Drops the history and metric series of idle services that no longer exist. */
  #forget(): void {
    const exists = (key: ServiceKey): boolean =>
      this.#registry.services.has(key) || this.#isExternal(key);
    this.store.forgetSilent(this.clock.nowMs(), exists, this.#registry.retentionMs);
  }

  /**
   * Notices a pause of this process, during which reports were lost or have piled up.
   * @returns the pause's length while those reports arrive, and otherwise 0
   */
  #pauseDelayMs(nowMs: number): number {
    const lengthMs = nowMs - (this.#ranAtMs ?? nowMs);
    if (lengthMs > SHARE_MS + MAX_DELAY_MS) {
      this.#ranAtMs = nowMs;
      this.#pause = { lengthMs, endedAtMs: nowMs };
      this.store.addGap({ beganAgoMs: lengthMs, endedAgoMs: 0 }, nowMs);
    }
    return this.#pause && nowMs - this.#pause.endedAtMs <= CATCH_UP_MS ? this.#pause.lengthMs : 0;
  }

  #share(): void {
    const nowMs = this.clock.nowMs();
    const delayMs = this.#pauseDelayMs(nowMs);
    // The second that ends now lacks the reports that were taken for the pause's backlog.
    if (this.#pause && (this.#ranAtMs ?? 0) - this.#pause.endedAtMs <= CATCH_UP_MS)
      this.store.addGap({ beganAgoMs: 0, endedAgoMs: 0 }, nowMs);
    this.#ranAtMs = nowMs;
    const sums = this.#own.take(nowMs).map((sum) => (sum.late ? sum : delayedBy(sum, delayMs)));
    this.#record(sums, true);
    for (const rest of this.#unreported.take(nowMs))
      this.store.record(delayedBy(rest, delayMs), rest.isOwn ? "without-attempts" : "none", nowMs);
    this.store.secondPassed(nowMs);
    if (this.#peers === undefined || sums.length === 0) return;
    const { bus, subjects, codec } = this.#peers;
    const subject = subjects.of("traffic", this.#replicaId);
    for (const message of codec.encode(sums, this.#clockOriginMs + nowMs))
      bus.publish(subject, message);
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
      if (isOutdated(sum)) continue;
      for (const listener of this.#listeners) listener.reported(sum);
    }
  }
}
