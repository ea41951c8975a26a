import type { LimitDemand, LimitShare, LimitShares } from "../../routing/core/limits/limit-spec.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { quoteUntrusted } from "../../shared/core/text.ts";
import type { ReplicaDropCounter } from "../../shared/log/drop-counter.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { delayedBy, ReportDelays } from "../../telemetry/core/late-reports.ts";
import { hasNoInstanceFailure } from "../../telemetry/core/request-rows.ts";
import type { AgentTapResponse } from "../../telemetry/core/tap/tap.ts";
import type { ServiceTraffic } from "../../telemetry/core/traffic-report.ts";
import { MAX_SUBSCRIPTIONS } from "../core/subscription.ts";
import type { EndpointListAck, InFlightReport, ResourceAck, UpdateNonce } from "../core/update.ts";
import type { DiscoveryForFollowers } from "../follower.ts";
import type { SubscriptionRequest, WatchSession } from "../watch-service.ts";
import type { AckLatencyHistogram } from "./ack-times.ts";
import type { PendingTapQuestions } from "./agent-questions.ts";
import type { DeferredSubscriptions } from "./deferred-subscriptions.ts";
import type { UpdateBroadcaster } from "./update-broadcaster.ts";
import type { Watcher } from "./watcher.ts";

export interface SharedLimitSource {
  concernsInstances(service: ServiceKey): boolean;
  divide(agent: object, demands: readonly LimitDemand[]): LimitShare[];
}

/** Dependencies shared by all open streams, to keep the memory per stream small. */
export interface WatchContext {
  readonly clock: Clock;
  readonly discovery: DiscoveryForFollowers;
  readonly fanOut: UpdateBroadcaster;
  readonly ackTimes: AckLatencyHistogram;
  readonly questions: PendingTapQuestions;
  /** Receives agents' traffic reports. Default: reports are dropped. */
  readonly traffic?: ((traffic: ServiceTraffic, peer: string) => void) | undefined;
  readonly drops?: ReplicaDropCounter | undefined;
  readonly limits?: SharedLimitSource | undefined;
  readonly closed: (watcher: Watcher, isGoodbye: boolean) => void;
}

export class OpenWatchStream implements WatchSession {
  readonly #watcher: Watcher;
  readonly #held: DeferredSubscriptions;
  readonly #context: WatchContext;
  readonly #delays: ReportDelays;
  /** The number of deferred subscriptions. Deferral happens only at a stream's start, before any other subscription. */
  #heldCount = 0;
  #isClosed = false;

  constructor(watcher: Watcher, held: DeferredSubscriptions, context: WatchContext) {
    this.#watcher = watcher;
    this.#held = held;
    this.#context = context;
    this.#delays = new ReportDelays(context.clock.nowMs());
  }

  subscribe(requests: readonly SubscriptionRequest[]): readonly SubscriptionRequest[] {
    if (!this.#held.isDeferring) return requests.filter((request) => !this.#subscribe(request));
    const taken = requests.slice(0, MAX_SUBSCRIPTIONS - this.#heldCount);
    this.#heldCount += taken.length;
    const task = (): void => {
      for (const request of taken) this.#subscribe(request);
    };
    this.#held.run(task, () => taken.map(keyOf));
    return requests.slice(taken.length);
  }

  subscribeAll(): void {
    this.#held.run(
      () => this.#context.fanOut.subscribeAll(this.#watcher),
      () => "all",
    );
  }

  unsubscribe(requests: readonly SubscriptionRequest[]): void {
    this.#held.run(() => {
      for (const request of requests) this.#unsubscribe(keyOf(request));
    });
  }

  acknowledge(acks: readonly ResourceAck[]): void {
    const nowMs = this.#context.clock.nowMs();
    const { unackedCount, progressAtMs } = this.#watcher;
    if (unackedCount > 0) this.#context.ackTimes.record(nowMs - progressAtMs);
    for (const ack of acks) {
      const key = keyOf(ack.nonce);
      const subscription = this.#watcher.subscriptions.get(key);
      if (subscription === undefined) continue;
      subscription.acked(ack, nowMs);
      this.#context.discovery.progressed(key);
    }
    if (this.#watcher.dirtyCount > 0) this.#context.fanOut.pump(this.#watcher);
  }

  reportInFlight(reports: readonly InFlightReport[]): void {
    for (const report of reports) {
      const view = this.#watcher.subscriptions.get(keyOf(report))?.view;
      // A foreign instance may have the registration id of a local one.
      if (view !== undefined && !this.#context.discovery.source.isLocal(view)) continue;
      this.#watcher.reported(view?.key ?? "", report);
      this.#context.discovery.progressed(serviceKey(report.namespace, report.service));
    }
  }

  applied({ busy, ...applied }: EndpointListAck): void {
    if (this.#watcher.hello.simple === undefined)
      throw new MeshError(
        "PROTOCOL_VIOLATION",
        "`applied` needs `hello.simple`; send `acknowledge` instead",
      );
    const subscription = this.#watcher.subscriptions.get(keyOf(applied));
    if (subscription?.busy === undefined) return;
    // Count only draining or removed registrations, because only drains need the counts. Dropping other ids keeps a
    // client from exhausting memory.
    const leaving = busy.length === 0 ? undefined : subscription.view.leaving();
    const counts = new Map<string, number>();
    for (const id of busy) if (leaving?.has(id)) counts.set(id, (counts.get(id) ?? 0) + 1);
    subscription.busy = counts;
    const nonce = { ...applied, type: "endpoints", chunk: 0 } as const;
    this.acknowledge([{ nonce, rejected: [], digestMismatch: false, held: false }]);
  }

  reportTraffic(traffic: readonly ServiceTraffic[], sentAtMs?: number): void {
    const delayMs = this.#delays.of(sentAtMs, this.#context.clock.nowMs());
    for (const one of traffic) this.#count(delayedBy(one, delayMs));
    const toWatch = traffic
      .flatMap((one) => (one.isServed ? keyOf(one) : []))
      .filter(
        (key) =>
          !this.#watcher.subscriptions.has(key) && this.#context.limits?.concernsInstances(key),
      );
    this.#tell({ shares: [], toWatch });
  }

  reportDemand(demands: readonly LimitDemand[]): void {
    const watched = demands.filter(({ service }) => this.#watcher.subscriptions.has(service));
    const shares = this.#context.limits?.divide(this.#watcher, watched) ?? [];
    this.#tell({ shares, toWatch: [] });
  }

  answerTap(answer: AgentTapResponse): void {
    this.#context.questions.answered(this.#watcher, answer);
  }

  /** Records a traffic report. Only existing services get statistics, because arbitrary names would exhaust memory. */
  #count(report: ServiceTraffic): void {
    const { discovery, traffic } = this.#context;
    const { peer } = this.#watcher.hello;
    const key = keyOf(report);
    if (report.isServed) {
      if (discovery.find(key)?.exists) traffic?.(report, peer);
      else this.#countDropped(key);
      return;
    }
    const view = this.#watcher.subscriptions.get(key)?.view;
    // Count an outage even if the service is unknown here: a restarted replica forgets services without instances.
    if (view && (view.exists || (report.hadInstances && hasNoInstanceFailure(report))))
      traffic?.(report, peer);
    else if (report.unavailable > 0 && !discovery.find(key)?.exists)
      traffic?.({ ...report, isUnknown: true }, peer);
    else this.#countDropped(key);
  }

  #countDropped(service: string): void {
    const cause = "their service does not exist, or their agent does not watch it";
    this.#context.drops?.add("traffic_report", 1, cause, { service: quoteUntrusted(service) });
  }

  /** Sends the agent its limit shares. Skipped under backpressure, because the next report gets a new response. */
  #tell(limits: LimitShares): void {
    const { sink, isWritable } = this.#watcher;
    if (isWritable && limits.shares.length + limits.toWatch.length > 0) sink.limits?.(limits);
  }

  writable(): void {
    this.#watcher.isWritable = true;
    this.#context.fanOut.pump(this.#watcher);
  }

  closed(isGoodbye: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#context.closed(this.#watcher, isGoodbye);
    this.#held.drop();
  }

  /** @returns false when the stream has too many subscriptions. */
  #subscribe(request: SubscriptionRequest): boolean {
    const { subscriptions } = this.#watcher;
    const key = keyOf(request);
    const isFull = subscriptions.size >= MAX_SUBSCRIPTIONS && !subscriptions.has(key);
    if (isFull && !this.#makeRoom()) return false;
    this.#context.fanOut.subscribe(this.#watcher, key, request.resume);
    return true;
  }

  /**
   * Frees a slot by dropping the oldest subscription to a nonexistent service, as agents do themselves. Agents
   * subscribe to every name that their clients request, and a third-party agent may never unsubscribe.
   */
  #makeRoom(): boolean {
    if (this.#context.fanOut.watchesAll(this.#watcher)) return false;
    for (const { view } of this.#watcher.subscriptions.values()) {
      if (view.exists) continue;
      this.#unsubscribe(view.key);
      return true;
    }
    return false;
  }

  #unsubscribe(key: ServiceKey): void {
    this.#context.fanOut.unsubscribe(this.#watcher, key);
    this.#context.discovery.progressed(key);
  }
}

function keyOf({ namespace, service }: Pick<UpdateNonce, "namespace" | "service">): ServiceKey {
  return serviceKey(namespace, service);
}
