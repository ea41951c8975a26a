import { asRegistered } from "../../../core/discovery/weighted-endpoint.ts";
import type { Endpoint, EndpointState } from "../../../core/model/endpoint.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { ExplainedWeight } from "../../../core/model/weight-source.ts";
import { hlcWallMs } from "../../../core/registry/hlc.ts";
import type { InstanceRecord } from "../../../core/registry/record.ts";
import type { RegistryObserver } from "../../../core/registry/registry-listener.ts";
import { repeat } from "../../../timing/repeat.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { Traffic } from "../traffic/traffic.ts";
import {
  baseWeight,
  explainWeight,
  scaleFor,
  startFactor,
  type WeightParts,
  type WeightSettings,
  weightOf,
} from "./core/effective-weight.ts";
import { MIN_REQUESTS, STALE_AFTER_MS } from "./core/request-costs.ts";
import { LoadController, type LoadControllerOptions } from "./load-controller.ts";

/** Clocks that merely drift differ by less. */
const MAX_SKEW_MS = 60_000;

/** Load and slow start change the weights of a service at most this often. */
const UPDATE_MS = 1_000;

const PLAIN: WeightSettings = { isAuto: false, slowStartMs: 0 };

export interface WeightsOptions extends Omit<LoadControllerOptions, "isAuto" | "changed"> {
  readonly discovery: Discovery;
  readonly traffic: Pick<Traffic, "listen">;
}

/** Decides the weight that clients get for each endpoint. `clock` has the cluster's wall time. */
export class Weights implements RegistryObserver {
  readonly #options: WeightsOptions;
  readonly #settings = new Map<ServiceKey, WeightSettings>();
  readonly #controller: LoadController;
  /** Services with a new factor, or with an instance in its slow start. */
  #due = new Set<ServiceKey>();
  /** The services whose weights are multiplied now. */
  readonly #scales = new Map<ServiceKey, number>();
  /** When an instance last became healthy after it was not, as wall time. */
  readonly #recoveredAtMs = new WeakMap<InstanceRecord, number>();

  constructor(options: WeightsOptions) {
    this.#options = options;
    this.#controller = new LoadController({
      ...options,
      isAuto: (key) => this.#settings.get(key)?.isAuto === true,
      changed: (key) => this.#due.add(key),
    });
    options.traffic.listen((sum) => this.#controller.reported(sum));
    options.discovery.weighWith((key, endpoint) => this.#weigh(key, endpoint));
  }

  /** @returns how to stop */
  start(): () => void {
    const ends = [
      this.#controller.start(),
      repeat(this.#options.clock, UPDATE_MS, () => this.#update()),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  /** Changes some settings of a service, and applies them at once. */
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
    if (scaleFor([this.#partsOf(key, record.endpoint, settings)]) === 1) return;
    // Without the other instances' new weights, this one would get its full share at first.
    if (!this.#rescale(key)) return;
    this.#options.discovery.reweigh(key);
    this.#options.discovery.publish();
  }

  removed({ service, id }: InstanceRecord): void {
    this.#controller.removed(service.key, id);
  }

  explain(key: ServiceKey, endpoint: Endpoint): ExplainedWeight {
    const settings = this.#settings.get(key) ?? PLAIN;
    return explainWeight(this.#partsOf(key, asRegistered(endpoint), settings), settings.isAuto);
  }

  /** How the weights of a service follow load, for people; `""` when they are not meant to. */
  describe(key: ServiceKey): string {
    if (this.#settings.get(key)?.isAuto !== true) return "";
    const records = this.#options.registry.services.get(key)?.records.values() ?? [];
    const { length } = records.filter(
      ({ endpoint }) => this.#controller.factorOf(key, endpoint) !== undefined,
    );
    if (length > 0) {
      return `weights follow the load of ${length} of ${records.length} instances, computed by replica ${this.#controller.computedBy}`;
    }
    return `weights: auto has no signal, so the static weights hold: it needs ${MIN_REQUESTS} requests within ${STALE_AFTER_MS / 1_000} s at each of two instances, reported by their callers' agents, inbound listeners or reportLoad`;
  }

  #weigh(key: ServiceKey, endpoint: Endpoint): number {
    const settings = this.#settings.get(key);
    if (settings === undefined) return endpoint.weight;
    const parts = this.#partsOf(key, endpoint, settings);
    if (parts.startFactor < 1 || this.#scales.has(key)) this.#due.add(key);
    return weightOf(parts);
  }

  #partsOf(key: ServiceKey, endpoint: Endpoint, settings: WeightSettings): WeightParts {
    const { isAuto, slowStartMs } = settings;
    return {
      ...baseWeight(endpoint, settings),
      loadFactor: isAuto ? this.#controller.factorOf(key, endpoint) : undefined,
      startFactor: slowStartMs === 0 ? 1 : startFactor(this.#ageMs(key, endpoint), slowStartMs),
      scale: this.#scales.get(key) ?? 1,
    };
  }

  /** @returns whether the weights of the service are multiplied from now on */
  #rescale(key: ServiceKey): boolean {
    const settings = this.#settings.get(key) ?? PLAIN;
    const service =
      settings.slowStartMs === 0 ? undefined : this.#options.registry.services.get(key);
    const records = [...(service?.records.values() ?? [])];
    const scale = scaleFor(records.map(({ endpoint }) => this.#partsOf(key, endpoint, settings)));
    if (scale === 1) this.#scales.delete(key);
    else this.#scales.set(key, scale);
    return scale > 1;
  }

  /** From its first registration, which all replicas know alike, or from its recovery. */
  #ageMs(key: ServiceKey, { id, firstRegistered = 0 }: Endpoint): number {
    const { registry, clock } = this.#options;
    const record = registry.services.get(key)?.records.get(id);
    const recoveredAtMs = record && this.#recoveredAtMs.get(record);
    const ageMs = clock.wallMs() - (recoveredAtMs ?? hlcWallMs(firstRegistered));
    // A wrong clock dated it: it would stay at the start of its ramp until that time.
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
