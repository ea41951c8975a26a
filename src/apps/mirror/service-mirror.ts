import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { LeaseIdentifier } from "../../client/attach-source.ts";
import {
  leaseOfEndpoint,
  registerImportedInstance,
  renewImportedLeases,
  rethrowUnlessNotFound,
} from "../../client/copied-instances.ts";
import { type DesiredEntries, OneWayMirror } from "../../client/core/one-way.ts";
import { MirrorRunner } from "../../client/one-way-copy.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Instance } from "../../shared/core/instance.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import {
  entriesToExport,
  exportedEntries,
  importedEndpoints,
  instancesToImport,
  type MirroredService,
  mirroredContentKey,
  type StoredEntries,
} from "./core/mirrored-service.ts";
import { type ServiceMigrationProgress, serviceMigrationProgress } from "./core/service-move.ts";
import type { StoreSession } from "./entry-store.ts";

/** `to` copies Weir's instances to the external registry, `from` imports into Weir, and `both` does both. */
export type MirrorDirection = "to" | "from" | "both";

/** The connections to both registries. Each method returns `undefined` while its registry is unreachable. */
export interface RegistryConnections {
  weir(): ControlPlaneApi | undefined;
  store(): StoreSession | undefined;
}

export interface ServiceMirrorOptions {
  readonly mirrored: MirroredService;
  readonly direction: MirrorDirection;
  /** If set, the mirror only removes the entries and instances that mirrors created. */
  readonly isRemoval: boolean;
  readonly registries: RegistryConnections;
  readonly clock: Clock;
  readonly log: Log;
}

/** Synchronizes one Weir service with one folder of an external registry. */
export class ServiceMirror {
  readonly mirrored: MirroredService;
  readonly #options: ServiceMirrorOptions;
  readonly #toStore: MirrorRunner;
  readonly #toWeir: MirrorRunner;
  #endpoints: readonly Endpoint[] | undefined;
  #entries: StoredEntries | undefined;
  /** Whether the cached entries come from the current session. */
  #isCurrent = false;
  #instances: ReadonlyMap<string, Instance> = new Map();
  #values: DesiredEntries = new Map();

  constructor(options: ServiceMirrorOptions) {
    const { mirrored, isRemoval, clock, log } = options;
    const newMirror = () => new OneWayMirror(isRemoval ? 0 : undefined);
    this.mirrored = mirrored;
    this.#options = options;
    const { namespace, service, registry, path } = mirrored;
    this.#toStore = new MirrorRunner(
      {
        name: `${registry} ${path}`,
        present: () => this.#inReach(exportedEntries(mirrored, this.#entries ?? new Map())),
        write: (name) => this.#store.put(mirrored, name, this.#values.get(name) ?? ""),
        remove: (name) => this.#store.remove(mirrored, name),
      },
      newMirror(),
      clock,
      log,
    );
    this.#toWeir = new MirrorRunner(
      {
        name: serviceKey(namespace, service),
        present: () => this.#inReach(contents(this.#mirroredEndpoints())),
        write: (name) => this.#register(name),
        remove: (name) => this.#deregister(name),
      },
      newMirror(),
      clock,
      log,
    );
  }

  endpointsChanged(endpoints: readonly Endpoint[]): void {
    if (endpoints === this.#endpoints) return;
    const isFirst = this.#endpoints === undefined;
    this.#endpoints = endpoints;
    this.#compare(true);
    // Renew immediately, because the previous mirror may have died minutes ago.
    if (isFirst) void this.renew();
  }

  entriesListed(entries: StoredEntries): void {
    const isGapless = this.#isCurrent;
    if (!isGapless) this.#toStore.retry();
    this.#entries = entries;
    this.#isCurrent = true;
    this.#compare(isGapless);
  }

  /** Called after reconnecting to the control plane, which may have lost instances. */
  weirFound(): void {
    this.#toWeir.retry();
    this.work();
    void this.renew();
  }

  /** Called when the external registry disconnects. Its last listed instances stay registered in Weir. */
  storeLost(): void {
    this.#isCurrent = false;
  }

  /** Whether neither registry lists anything that mirrors wrote. */
  get isGone(): boolean {
    const { direction } = this.#options;
    const inStore = this.#entries && exportedEntries(this.mirrored, this.#entries).size;
    const inWeir = this.#endpoints && this.#mirroredEndpoints().size;
    return (direction === "from" || inStore === 0) && (direction === "to" || inWeir === 0);
  }

  /** The service's migration progress; `undefined` until both registries have listed the service. */
  get move(): ServiceMigrationProgress | undefined {
    const [endpoints, entries] = [this.#endpoints, this.#entries];
    return endpoints && entries && serviceMigrationProgress(this.mirrored, endpoints, entries);
  }

  work(): void {
    const { direction } = this.#options;
    if (direction !== "from") void this.#toStore.work();
    if (direction !== "to") void this.#toWeir.work();
  }

  /**
   * Renews the leases of imported instances, even during an outage of the external registry. Re-registers instances
   * that the control plane has lost.
   */
  async renew(): Promise<void> {
    const weir = this.#options.registries.weir();
    const { direction, isRemoval } = this.#options;
    if (weir === undefined || isRemoval || direction === "to") return;
    const endpoints = [...this.#mirroredEndpoints()];
    const names = new Map(endpoints.map(([name, endpoint]) => [this.#leaseOf(endpoint), name]));
    const restore = (lease: LeaseIdentifier) => this.#register(names.get(lease) ?? "");
    // A failure needs no retry, because a lease lasts for five renewal intervals.
    await renewImportedLeases(weir, [...names.keys()], restore, this.#options.log);
  }

  #compare(isGapless: boolean): void {
    const [endpoints, entries] = [this.#endpoints, this.#entries];
    if (endpoints === undefined || entries === undefined) return;
    if (!this.#options.isRemoval) {
      this.#values = entriesToExport(this.mirrored, endpoints, entries);
      this.#toStore.list(this.#values, true);
      this.#instances = instancesToImport(this.mirrored, endpoints, entries);
      this.#toWeir.list(contents(this.#instances), isGapless);
    }
    this.work();
  }

  #mirroredEndpoints(): ReadonlyMap<string, Endpoint> {
    return importedEndpoints(this.mirrored, this.#endpoints ?? []);
  }

  /** Returns `present`, or `undefined` while either registry's data is stale, because stale data must cause no write. */
  #inReach<Present>(present: Present): Present | undefined {
    const isKnown = this.#endpoints !== undefined && this.#isCurrent;
    return isKnown && this.#options.registries.weir() !== undefined ? present : undefined;
  }

  get #store(): StoreSession {
    return reached(this.#options.registries.store(), this.mirrored.registry);
  }

  get #weir(): ControlPlaneApi {
    return reached(this.#options.registries.weir(), "the control plane");
  }

  async #register(name: string): Promise<void> {
    const instance = this.#instances.get(name);
    if (instance === undefined) return;
    await registerImportedInstance(this.#weir, instance);
  }

  async #deregister(name: string): Promise<void> {
    const endpoint = this.#mirroredEndpoints().get(name);
    if (endpoint === undefined) return;
    await this.#weir.registry
      .deregister({ lease: this.#leaseOf(endpoint) })
      .catch(rethrowUnlessNotFound);
  }

  #leaseOf(endpoint: Endpoint): LeaseIdentifier {
    return leaseOfEndpoint(serviceKey(this.mirrored.namespace, this.mirrored.service), endpoint);
  }
}

function contents(instances: ReadonlyMap<string, Parameters<typeof mirroredContentKey>[0]>) {
  return new Map([...instances].map(([name, instance]) => [name, mirroredContentKey(instance)]));
}

function reached<Registry>(registry: Registry | undefined, name: string): Registry {
  if (registry === undefined) throw new MeshError("UNREACHABLE", `${name} is out of reach`);
  return registry;
}
