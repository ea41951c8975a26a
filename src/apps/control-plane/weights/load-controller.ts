import type { Registry } from "../../../registry/core/registry.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { type InstanceId, type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import type { Bus } from "../../../shared/nats/bus.ts";
import type { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import { BroadcastTopic } from "../topic.ts";
import { type LoadFactor, nextLoadFactors } from "./core/load-factors.ts";
import { MAX_COST_AGE_MS, type RequestCost, RequestCosts } from "./core/request-costs.ts";
import {
  type LoadFactorEntry,
  type LoadFactorMessage,
  loadFactorMessages,
  loadFactorSchema,
} from "./factor-messages.ts";

/** Load reports take up to 2 s to arrive, so a faster controller would not see the effect of its last round. */
const ROUND_MS = 2_000;

/** Another replica takes over the computation after two missed rounds. */
const TAKE_OVER_MS = 2.5 * ROUND_MS;

export interface LoadControllerOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly registry: Pick<Registry, "services">;
  /** `undefined` for a standalone replica. */
  readonly peers: { readonly bus: Bus; readonly subjects: ClusterSubjects } | undefined;
  readonly isAuto: (key: ServiceKey) => boolean;
  readonly changed: (key: ServiceKey) => void;
}

interface StoredLoadFactor extends LoadFactor {
  readonly registrationId: string;
  readonly measuredAtMs: number;
}

/**
 * Computes the load factors for `weights: auto`. Every replica measures load, but only one replica computes the
 * factors. That replica broadcasts its full state each round, so all replicas serve the same weights and can take over.
 */
export class LoadController {
  readonly #options: LoadControllerOptions;
  readonly #topic: BroadcastTopic<LoadFactorMessage>;
  readonly #costs = new Map<ServiceKey, RequestCosts>();
  readonly #factors = new Map<ServiceKey, Map<string, StoredLoadFactor>>();
  /** When this replica last accepted a peer's factors. Initially the start time, so a new replica listens first. */
  #yieldedAtMs: number;
  #computedBy = "";
  #sentCount = 0;

  constructor(options: LoadControllerOptions) {
    this.#options = options;
    this.#topic = new BroadcastTopic("weights", loadFactorSchema, options);
    this.#yieldedAtMs = options.peers ? options.clock.nowMs() : Number.NEGATIVE_INFINITY;
  }

  get computedBy(): string {
    return this.#computedBy;
  }

  /** @returns a function that stops the controller */
  start(): () => void {
    const cancel = repeatEvery(this.#options.clock, ROUND_MS, () => this.#round());
    const unsubscribe = this.#topic.subscribe((message) => this.#received(message));
    return () => {
      cancel();
      unsubscribe();
    };
  }

  /** @returns `undefined` if the endpoint has no recent load measurement */
  factorOf(key: ServiceKey, { id, registrationId }: Endpoint): number | undefined {
    const kept = this.#factors.get(key)?.get(id);
    return kept?.registrationId === registrationId ? kept.factor : undefined;
  }

  reported(traffic: ServiceTraffic): void {
    const key = serviceKey(traffic.namespace, traffic.service);
    if (!this.#options.isAuto(key)) return;
    const costs = this.#costs.getOrInsertComputed(key, () => new RequestCosts());
    costs.add(traffic, this.#options.clock.nowMs());
  }

  removed(key: ServiceKey, id: InstanceId): void {
    this.#costs.get(key)?.forget(id);
  }

  #round(): void {
    const nowMs = this.#options.clock.nowMs();
    const computes = nowMs - this.#yieldedAtMs >= TAKE_OVER_MS;
    for (const [key, costs] of this.#costs) {
      const measured = costs.measure(nowMs);
      if (costs.isEmpty || !this.#options.isAuto(key)) this.#costs.delete(key);
      else if (computes) this.#compute(key, measured, nowMs);
    }
    this.#expire(nowMs);
    if (computes) this.#send(nowMs);
  }

  #compute(key: ServiceKey, measured: ReadonlyMap<string, RequestCost>, nowMs: number): void {
    const records = this.#options.registry.services.get(key)?.records;
    const processOf = (id: string) => records?.get(id as InstanceId)?.instance.registrationId;
    const costs = new Map([...measured].filter(([id]) => processOf(id) !== undefined));
    const present = (id: string): StoredLoadFactor | undefined => {
      const kept = this.#factors.get(key)?.get(id);
      return kept?.registrationId === processOf(id) ? kept : undefined;
    };
    for (const [id, next] of nextLoadFactors(costs, present, nowMs))
      this.#keep(key, id, { ...next, registrationId: processOf(id) ?? "", measuredAtMs: nowMs });
    this.#computedBy = this.#options.replicaId;
  }

  #keep(key: ServiceKey, id: string, kept: StoredLoadFactor): void {
    const factors = this.#factors.get(key) ?? new Map<string, StoredLoadFactor>();
    const former = factors.get(id);
    this.#factors.set(key, factors.set(id, kept));
    if (former?.factor !== kept.factor || former.registrationId !== kept.registrationId)
      this.#options.changed(key);
  }

  #expire(nowMs: number): void {
    for (const [key, factors] of this.#factors) {
      const { size } = factors;
      for (const [id, { measuredAtMs }] of factors)
        if (nowMs - measuredAtMs > MAX_COST_AGE_MS) factors.delete(id);
      if (factors.size === 0) this.#factors.delete(key);
      if (factors.size < size) this.#options.changed(key);
    }
  }

  #send(nowMs: number): void {
    const { peers, replicaId } = this.#options;
    if (peers === undefined) return;
    const entries = [...this.#factors].flatMap(([service, factors]) =>
      Array.from(factors, ([id, { measuredAtMs, ...kept }]): LoadFactorEntry => {
        return { service, id, ...kept, ageMs: Math.max(0, Math.round(nowMs - measuredAtMs)) };
      }),
    );
    this.#sentCount = entries.length;
    for (const message of loadFactorMessages(replicaId, entries)) this.#topic.publish(message);
  }

  #received({ replica, count, entries }: LoadFactorMessage): void {
    // After a failure or partition, two replicas may both compute factors. The replica with more factors continues.
    const isOursBetter =
      this.#sentCount > count || (this.#sentCount === count && this.#options.replicaId < replica);
    if (isOursBetter) return;
    const nowMs = this.#options.clock.nowMs();
    this.#yieldedAtMs = nowMs;
    this.#sentCount = 0;
    this.#computedBy = replica;
    for (const { service, id, ageMs, ...kept } of entries)
      this.#keep(service as ServiceKey, id, { ...kept, measuredAtMs: nowMs - ageMs });
  }
}
