import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { AttachedResources, Discovery } from "../../../discovery/discovery.ts";
import { ServiceCopies } from "../../../discovery/service-copies.ts";
import type { OverlayListener, ServiceOverlay } from "../../../discovery/service-source.ts";
import { newFastRandom } from "../../../shared/core/fast-random.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { REGIONS_CAPABILITY, splitImportKey } from "../../../shared/core/regions.ts";
import { isImporting, type OrderedRegions, regionRecord } from "./core/derived-records.ts";
import type { ImportStore } from "./import-store.ts";
import { RegionImport, type RegionImportOptions } from "./region-import.ts";
import type { RegionLink } from "./region-link.ts";

export interface ImportsOptions
  extends Pick<
    RegionImportOptions,
    "replicaId" | "softwareVersion" | "clock" | "log" | "resolver"
  > {
  readonly discovery: Discovery;
}

export interface RegionTransport {
  readonly link: RegionLink;
  readonly store: ImportStore;
}

/** Runs one import for each region that has joined and has addresses. */
export class Imports implements ServiceOverlay {
  readonly capability = REGIONS_CAPABILITY;
  readonly published: ServiceCopies;
  readonly #options: ImportsOptions;
  readonly #running = new Map<string, RegionImport>();
  readonly #listeners: (() => void)[] = [];
  #regions: OrderedRegions = new Map();
  #transport: RegionTransport | undefined;
  #cancelNotice: (() => void) | undefined;

  constructor(options: ImportsOptions) {
    const { clock, discovery } = options;
    this.#options = options;
    this.published = new ServiceCopies(clock, discovery.epoch, discovery);
    this.published.inheritWith((key) => this.#resourcesOf(key));
  }

  from(region: string): RegionImport | undefined {
    return this.#running.get(region);
  }

  /** A local service keeps its name, because it may be older than the region. */
  covers(key: ServiceKey): boolean {
    return this.isImportName(key) && this.#options.discovery.find(key)?.exists !== true;
  }

  /** Returns the import or the local service that an agent calls under this name. */
  findCallable(key: ServiceKey): ServiceView | undefined {
    return (this.covers(key) ? this.published : this.#options.discovery).find(key);
  }

  /** Returns the import that agents call under this name, if the region exports the service. */
  find(key: ServiceKey): ServiceView | undefined {
    const view = this.covers(key) ? this.published.find(key) : undefined;
    return view?.exists ? view : undefined;
  }

  isImportName(key: ServiceKey): boolean {
    return isImporting(this.#regions.get(splitImportKey(key)?.region ?? ""));
  }

  isCurrent(key: ServiceKey): boolean {
    const { region = "", service = key } = splitImportKey(key) ?? {};
    return this.from(region)?.isCurrent(service) === true;
  }

  /** Asks the region whether the service has a usable instance at this moment. */
  async confirm(key: ServiceKey): Promise<boolean> {
    const { region = "", service = key } = splitImportKey(key) ?? {};
    const address = this.from(region)?.connectedAddress;
    if (address === undefined || this.#transport === undefined) return false;
    return this.#transport.link.canServe(region, address, service);
  }

  listen(listener: OverlayListener): void {
    this.published.follow({
      changed: (...change) => listener.changed(...change),
    });
    this.onChange(() => listener.moved((key) => splitImportKey(key) !== undefined));
  }

  /** Calls `listener` after `covers` has changed for any name, or `isCurrent` has become true. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Notifies the listeners once, after the current batch of changes. */
  notify(): void {
    this.#cancelNotice ??= this.#options.clock.after(0, () => {
      this.#cancelNotice = undefined;
      for (const listener of this.#listeners) listener();
    });
  }

  configure(regions: OrderedRegions): void {
    this.#regions = regions;
    this.#reconcile();
    this.notify();
  }

  /** @returns a function that stops and saves the imports */
  start(transport: RegionTransport): () => Promise<void> {
    this.#transport = transport;
    const unsubscribe = transport.link.onChange(() => this.#reconcile());
    this.#reconcile();
    return async () => {
      unsubscribe();
      this.#transport = undefined;
      this.#cancelNotice?.();
      this.published.stop();
      await Promise.all(Array.from(this.#running.values(), (one) => one.stop()));
    };
  }

  #reconcile(): void {
    const transport = this.#transport;
    if (transport === undefined) return;
    for (const name of new Set([...this.#running.keys(), ...this.#regions.keys()])) {
      const spec = this.#regions.get(name);
      const clusterId = isImporting(spec) ? transport.link.clusterIdOf(name) : undefined;
      if (this.from(name)?.clusterId !== clusterId) {
        this.#discard(name, transport);
        if (clusterId !== undefined) this.#open(name, clusterId, transport);
      }
      this.from(name)?.connect(spec?.addresses ?? []);
    }
  }

  #open(name: string, clusterId: string, { link, store }: RegionTransport): void {
    const opened = new RegionImport({
      ...this.#options,
      name,
      clusterId,
      random: newFastRandom(this.published.epoch),
      source: link.watchSource(name),
      file: store.open(name, clusterId),
      published: this.published,
      onChange: () => this.notify(),
    });
    this.#running.set(name, opened);
  }

  #discard(name: string, { store }: RegionTransport): void {
    const former = this.from(name);
    this.#running.delete(name);
    void former?.discard().then(() => {
      if (this.from(name)?.clusterId !== former.clusterId) store.remove(name, former.clusterId);
    });
  }

  /** An import has the local resources of its name. The other region's resources never apply here. */
  #resourcesOf(key: ServiceKey): AttachedResources | undefined {
    const own = this.#options.discovery.attachedTo(key);
    const { region = "", service = key } = splitImportKey(key) ?? {};
    const { callers, access } = this.from(region)?.service(service) ?? {};
    const list = (own?.list ?? []).filter(({ kind }) => kind !== "Export" && kind !== "Failover");
    if (callers !== undefined)
      list.push(regionRecord("Import", { region, service, callers, access }));
    return { list, position: own?.position };
  }
}
