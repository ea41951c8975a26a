import { withRegisteredWeight } from "../../../discovery/core/weighted-endpoint.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { hlcWallMs } from "../../../registry/core/hlc.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { RegistryObserver } from "../../../registry/core/registry-listener.ts";
import type { Endpoint, EndpointState } from "../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { ExplainedWeight } from "../../../shared/core/weight-source.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import {
  baseWeight,
  effectiveWeightOf,
  explainWeight,
  slowStartFactor,
  slowStartWeightScale,
  type WeightInputs,
  type WeightSettings,
} from "./core/effective-weight.ts";
import { MAX_COST_AGE_MS, MIN_REQUESTS_PER_COST } from "./core/request-costs.ts";
import { LoadController, type LoadControllerOptions } from "./load-controller.ts";

/** The largest clock difference between replicas that counts as normal drift. */
const MAX_SKEW_MS = 60_000;

/** Load and slow start change the weights of a service at most this often. */
const UPDATE_MS = 1_000;

const PLAIN: WeightSettings = { isAuto: false, slowStartMs: 0 };

export interface WeightsOptions extends Omit<LoadControllerOptions, "isAuto" | "changed"> {
  readonly discovery: Discovery;
  readonly traffic: Pick<MeshTraffic, "listen">;
}

/** `clock` must provide the cluster's wall time. */
export class ServiceWeights implements RegistryObserver {
  readonly #options: WeightsOptions;
  readonly #settings = new Map<ServiceKey, WeightSettings>();
  readonly #controller: LoadController;
  /** The services to reweigh at the next update, because of a new load factor or a slow start. */
  #due = new Set<ServiceKey>();
  /** The multiplier of each service whose weights are scaled up for a slow start. */
  readonly #scales = new Map<ServiceKey, number>();
  /** The wall time at which each instance last changed from unhealthy to healthy. */
  readonly #recoveredAtMs = new WeakMap<InstanceRecord, number>();

  constructor(options: WeightsOptions) {
    this.#options = options;
    const isAuto = (key: ServiceKey): boolean => this.#settings.get(key)?.isAuto === true;
    this.#controller = new LoadController({
      ...options,
      isAuto,
      changed: (key) => this.#due.add(key),
    });
    options.traffic.listen({
      needsInstancesOf: isAuto,
      reported: (sum) => this.#controller.reported(sum),
    });
    options.discovery.weighWith((key, endpoint) => this.#weigh(key, endpoint));
  }

  /** @returns a function that stops the periodic updates */
  start(): () => void {
    const ends = [
      this.#controller.start(),
      repeatEvery(this.#options.clock, UPDATE_MS, () => this.#update()),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  configure(key: ServiceKey, change: Partial<WeightSettings>): void {
    const settings = { ...(this.#settings.get(key) ?? PLAIN), ...change };
    if (Object.values(settings).some(Boolean)) this.#settings.set(key, settings);
    else if (!this.#settings.delete(key)) return;
    this.#rescale(key);
    this.#options.discovery.reweigh(key);
    this.#options.discovery.publish();
  }

  upserted(record: InstanceRecord, former: EndpointState | undefined): void {
    if (former === "unhealthy" && record.endpoint.state === "healthy")
      this.#recoveredAtMs.set(record, this.#options.clock.wallMs());
    const { key } = record.service;
    const settings = this.#settings.get(key);
    if (settings === undefined || this.#scales.has(key)) return;
    if (slowStartWeightScale([this.#partsOf(key, record.endpoint, settings)]) === 1) return;
    // Rescale all instances immediately, or the new instance would get its full share until the next update.
    if (!this.#rescale(key)) return;
    this.#options.discovery.reweigh(key);
    this.#options.discovery.publish();
  }

  removed({ service, id }: InstanceRecord): void {
    this.#controller.removed(service.key, id);
  }

  explain(key: ServiceKey, endpoint: Endpoint): ExplainedWeight {
    const settings = this.#settings.get(key) ?? PLAIN;
    return explainWeight(
      this.#partsOf(key, withRegisteredWeight(endpoint), settings),
      settings.isAuto,
    );
  }

  /** Returns a human-readable status of a service's automatic weights, or `""` if they are disabled. */
  describe(key: ServiceKey): string {
    if (this.#settings.get(key)?.isAuto !== true) return "";
    const records = this.#options.registry.services.get(key)?.records.values() ?? [];
    const { length } = records.filter(
      ({ endpoint }) => this.#controller.factorOf(key, endpoint) !== undefined,
    );
    if (length > 0) {
      return `weights follow the load of ${length} of ${records.length} instances, computed by replica ${this.#controller.computedBy}`;
    }
    return `weights: auto has no signal, so the static weights hold: it needs ${MIN_REQUESTS_PER_COST} requests within ${MAX_COST_AGE_MS / 1_000} s at each of two instances, reported by their callers' agents, inbound listeners or reportLoad`;
  }

  #weigh(key: ServiceKey, endpoint: Endpoint): number {
    const settings = this.#settings.get(key);
    if (settings === undefined) return endpoint.weight;
    const parts = this.#partsOf(key, endpoint, settings);
    if (parts.startFactor < 1 || this.#scales.has(key)) this.#due.add(key);
    return effectiveWeightOf(parts);
  }

  #partsOf(key: ServiceKey, endpoint: Endpoint, settings: WeightSettings): WeightInputs {
    const { isAuto, slowStartMs } = settings;
    return {
      ...baseWeight(endpoint, settings),
      loadFactor: isAuto ? this.#controller.factorOf(key, endpoint) : undefined,
      startFactor: slowStartMs === 0 ? 1 : slowStartFactor(this.#ageMs(key, endpoint), slowStartMs),
      scale: this.#scales.get(key) ?? 1,
    };
  }

  /** @returns whether the service's new weight multiplier is above 1 */
  #rescale(key: ServiceKey): boolean {
    const settings = this.#settings.get(key) ?? PLAIN;
    const service =
      settings.slowStartMs === 0 ? undefined : this.#options.registry.services.get(key);
    const records = [...(service?.records.values() ?? [])];
    const scale = slowStartWeightScale(
      records.map(({ endpoint }) => this.#partsOf(key, endpoint, settings)),
    );
    if (scale === 1) this.#scales.delete(key);
    else this.#scales.set(key, scale);
    return scale > 1;
  }

  /**
   * The time since the instance last recovered, or else since it first registered. All replicas agree on the
   * registration time.
   */
  #ageMs(key: ServiceKey, { id, firstRegistered = 0 }: Endpoint): number {
    const { registry, clock } = this.#options;
    const record = registry.services.get(key)?.records.get(id);
    const recoveredAtMs = record && this.#recoveredAtMs.get(record);
    const ageMs = clock.wallMs() - (recoveredAtMs ?? hlcWallMs(firstRegistered));
    // A start time far in the future comes from a wrong clock. Skip slow start, which would stall until that time.
    return ageMs < -MAX_SKEW_MS ? Number.POSITIVE_INFINITY : ageMs;
  }

  #update(): void {
    const due = this.#due;
    if (due.size === 0) return;
    this.#due = new Set();
    for (const key of due) {
      this.#rescale(key);
      this.#options.discovery.reweigh(key);
    }
    this.#options.discovery.publish();
  }
}
