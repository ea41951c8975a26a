import { epochOfRun } from "../../../discovery/core/run-epoch.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { AttachedResources } from "../../../discovery/discovery.ts";
import type { Follower } from "../../../discovery/follower.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { serviceOfPattern, splitImportKey } from "../../../shared/core/regions.ts";
import { resourceKey, splitResourceKey } from "../../../shared/core/resource.ts";
import type { Resources } from "../resources/resources.ts";
import {
  derivedRecordsOf,
  failoverTargetsOf,
  type OrderedRegions,
  orderRegions,
} from "./core/derived-records.ts";
import { REGION_KIND, type RegionSpec } from "./core/region-spec.ts";
import { Imports, type ImportsOptions, type RegionTransport } from "./imports.ts";
import { LocalPorts } from "./local-ports.ts";
import { type ExportStreamOptions, RegionExport } from "./region-export.ts";
import type { RegionExports } from "./region-link.ts";
import { type RegionStatus, regionStatusOf } from "./region-status.ts";

export interface RegionsOptions extends ImportsOptions {
  readonly resources: Pick<Resources, "store" | "checkWhole">;
  readonly streams: ExportStreamOptions;
}

/** Applies the `Region` resources at one replica: to the records of local services, the exports and the imports. */
export class Regions implements RegionExports, Follower {
  readonly imports: Imports;
  readonly #options: RegionsOptions;
  readonly #exports = new Map<string, RegionExport>();
  readonly #ports = new LocalPorts();
  #specs: OrderedRegions = new Map();
  /** The revision of the last change to a `Region`, which may be a deletion; `undefined` until it is needed. */
  #position: AttachedResources["position"];
  #exportCount = 0;
  #isStopped = false;

  constructor(options: RegionsOptions) {
    this.#options = options;
    this.imports = new Imports(options);
    this.imports.onChange(() => this.#listFailoverServices());
    options.discovery.inheritWith((key, own) => this.#withDerivedRecords(key, own));
    options.discovery.follow(this);
  }

  /** @param spec `undefined` after a deletion */
  configure(key: ServiceKey, spec: RegionSpec | undefined): void {
    const { discovery } = this.#options;
    const { service: name } = splitServiceKey(key);
    const others = [...this.#specs].filter(([other]) => other !== name);
    this.#specs = orderRegions(spec === undefined ? others : [...others, [name, spec]]);
    this.#position = undefined;
    for (const view of discovery.views()) discovery.refreshRecord(view.key);
    this.#listFailoverServices();
    // The instances' agents should admit a region before that region hears of the instances.
    discovery.commit();
    if (spec === undefined) {
      this.#exports.get(name)?.stop();
      this.#exports.delete(name);
    } else this.#exports.get(name)?.configure(spec);
    this.imports.configure(this.#specs);
  }

  /** Starts importing. @returns a function that stops and saves the imports */
  start(transport: RegionTransport): () => Promise<void> {
    const stop = this.imports.start(transport);
    this.#listFailoverServices();
    return stop;
  }

  endStreams(): void {
    this.#isStopped = true;
    for (const one of this.#exports.values()) one.stop();
  }

  status(): RegionStatus[] {
    const { discovery, clock, resources } = this.#options;
    const hasResource = (kind: string, service: ServiceKey): boolean =>
      resources.store.history.get(resourceKey(kind, service)) !== undefined;
    const { imports } = this;
    return Array.from(this.#specs, ([name, spec]) =>
      regionStatusOf(name, spec, { discovery, imports, hasResource, nowMs: clock.nowMs() }),
    );
  }

  watchesOf(region: string): RegionExport {
    const { discovery, resources, streams } = this.#options;
    if (this.#isStopped) throw new MeshError("DRAINING", "this replica is shutting down");
    resources.checkWhole();
    const known = this.#exports.get(region);
    if (known !== undefined) return known;
    const spec = this.#specs.get(region);
    if (spec === undefined)
      throw new MeshError("PERMISSION_DENIED", `this cluster has no Region named ${region}`);
    // Each copy counts its own versions, so it needs its own epoch.
    const epoch = epochOfRun(`export ${++this.#exportCount}`, discovery.epoch);
    const created = new RegionExport(region, epoch, discovery, streams);
    created.configure(spec);
    this.#exports.set(region, created);
    return created;
  }

  canServe(region: string, service: ServiceKey): boolean {
    return this.watchesOf(region).canServe(service);
  }

  changed(view: ServiceView, before: number): boolean {
    if (this.#specs.size === 0) return false;
    if (this.imports.isImportName(view.key)) this.imports.notify();
    this.#rememberPorts(view);
    let isWatched = false;
    for (const one of this.#exports.values()) if (one.changed(view, before)) isWatched = true;
    return isWatched;
  }

  completed(): void {
    for (const one of this.#exports.values()) one.completed();
  }

  /** Drains never wait for another region. The instance's own agent reports the foreign requests. */

  #rememberPorts(view: ServiceView): void {
    const { clock, discovery } = this.#options;
    if (!view.resources?.some(({ kind }) => kind === "Failover") || !this.#ports.observe(view))
      return;
    // The current version is still being published.
    clock.after(0, () => {
      discovery.refreshRecord(view.key);
      discovery.commit();
    });
  }

  /** A service that can fail over needs a record even if it has no local instances. */
  #listFailoverServices(): void {
    const named = [...this.#specs.values()].flatMap(({ failover = [] }) =>
      failover.flatMap((pattern) => serviceOfPattern(pattern) ?? []),
    );
    const imported = this.imports.published.views().flatMap(({ key, exists }) => {
      const { service = key } = splitImportKey(key) ?? {};
      const targets = exists ? failoverTargetsOf(this.#specs, service) : [];
      return targets.some((target) => target.service === key) ? service : [];
    });
    const { discovery } = this.#options;
    const keys = [...named, ...imported].filter((key) => !this.imports.isImportName(key));
    discovery.keepListed(new Set(keys));
    discovery.publish();
  }

  #withDerivedRecords(
    key: ServiceKey,
    own: AttachedResources | undefined,
  ): AttachedResources | undefined {
    const { store = 0, revision = 0 } = this.#lastChange() ?? {};
    if (revision === 0 && this.#specs.size === 0) return own;
    const ports = this.#ports.of(this.#options.discovery.find(key));
    const list = [...(own?.list ?? []), ...derivedRecordsOf(this.#specs, key, ports)];
    return {
      list: list.length === 0 ? undefined : list,
      // The position keeps a lagging replica from restoring a withdrawn export.
      position: revision > (own?.position?.revision ?? 0) ? { store, revision } : own?.position,
    };
  }

  #lastChange(): AttachedResources["position"] {
    const { history, shared } = this.#options.resources.store;
    if (shared === undefined || this.#position?.store === shared.identity) return this.#position;
    const regions = history
      .latest()
      .filter(({ key }) => splitResourceKey(key).kind === REGION_KIND);
    const revision = Math.max(0, ...regions.map((one) => one.revision));
    this.#position = { store: shared.identity, revision };
    return this.#position;
  }
}
