import type { CachedService } from "../../../client/endpoint-cache.ts";
import { HostAddresses, selectAllAddresses } from "../../../client/host-addresses.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { ServiceSyncContext, WeirSlice } from "./caches.ts";
import {
  type ExportedSlices,
  exportedSlices,
  nonKubernetesEndpoints,
} from "./core/exported-slices.ts";
import type { CachedKubeService, SliceObject } from "./core/objects.ts";
import { ServiceWriter } from "./service-writer.ts";
import { SliceWriter } from "./slice-writer.ts";

/** Adds instances that run outside Kubernetes to the endpoints of selected Services. */
export class ServiceExporter {
  readonly #sides: ServiceSyncContext;
  readonly #services: ServiceWriter;
  readonly #slices = new Map<ServiceKey, SliceWriter>();
  /** The non-Kubernetes endpoints of each selected service, as listed by a settled control plane. */
  readonly #endpoints = new Map<ServiceKey, readonly Endpoint[]>();
  readonly #unresolved = new Map<ServiceKey, readonly string[]>();
  readonly #hosts: HostAddresses;
  #isStopped = false;

  /** @param patterns the setting `exportServices` */
  constructor(sides: ServiceSyncContext, patterns: readonly string[]) {
    const { cluster, mesh, deps } = sides;
    this.#sides = sides;
    this.#services = new ServiceWriter(sides, patterns, () => this.#mayWrite());
    this.#hosts = new HostAddresses(deps.clock, deps.nameResolver, selectAllAddresses, (key) =>
      this.serviceChanged(key),
    );
    for (const slice of cluster.ownSlices.objects.values()) this.sliceChanged(slice, undefined);
    for (const key of cluster.services.objects.keys()) this.serviceChanged(key as ServiceKey);
    for (const service of mesh.services.entries()) this.weirChanged(service);
  }

  get serviceCount(): number {
    return [...this.#slices.keys()].filter((key) => this.#exported(key)).length;
  }

  get endpointCount(): number {
    const slices = [...this.#slices.values()].flatMap((one) => [
      ...(one.wanted?.slices.values() ?? []),
    ]);
    return slices.reduce((sum, { endpoints }) => sum + (endpoints?.length ?? 0), 0);
  }

  /** The exported services, and those whose slices have not been removed yet. */
  get servicesWithSlices(): Iterable<ServiceKey> {
    return this.#slices.keys();
  }

  /** Returns the slices that the exporter would write for these endpoints. */
  slicesFor(key: ServiceKey, endpoints: readonly Endpoint[]): SliceObject[] {
    const service = this.#exported(key);
    if (service === undefined) return [];
    return [...this.#slicesOf(key, service, endpoints).slices.values()];
  }

  /** Services and slices that could not be written, with the reason. */
  get failures(): ReadonlyMap<string, string> {
    const writers = [this.#services, ...this.#slices.values()];
    return new Map(writers.flatMap(({ copy }) => [...copy.problems]));
  }

  /** Yields the reasons why instances of selected services are not exported. */
  *problems(): Generator<[service: string, problem: string]> {
    yield* this.#services.problems();
    for (const [key, { wanted }] of this.#slices)
      for (const problem of this.#unresolved.get(key) ?? wanted?.problems ?? [])
        yield [key, problem];
  }

  serviceChanged(key: ServiceKey): void {
    const { mesh } = this.#sides;
    const cached = mesh.services.entry(key);
    if (!this.#isWatched(key)) this.#endpoints.delete(key);
    else if (cached?.isComplete) this.#note(cached);
    else if (this.#exported(key) && !this.#endpoints.has(key)) mesh.expect(key);
    this.#update(key);
  }

  weirChanged(service: CachedService): void {
    if (service.isComplete && this.#isWatched(service.key) && this.#note(service))
      this.#update(service.key);
  }

  sliceChanged(slice: WeirSlice | undefined, former: WeirSlice | undefined): void {
    if (former !== undefined) this.#slices.get(former.service)?.present.delete(former.name);
    if (slice !== undefined) {
      const isNew = !this.#slices.has(slice.service);
      this.#writerOf(slice.service).present.set(slice.name, slice.content);
      if (isNew) this.serviceChanged(slice.service);
    }
    void this.#slices.get((slice ?? former)?.service as ServiceKey)?.copy.work();
  }

  work(): void {
    void this.#services.copy.work();
    for (const [key, { copy, present }] of this.#slices) {
      if (present.size === 0 && !this.#exported(key)) this.#slices.delete(key);
      else void copy.work();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#hosts.stop();
  }

  #exported(key: ServiceKey) {
    const service = this.#sides.cluster.services.objects.get(key);
    return service?.isExported ? service : undefined;
  }

  #slicesOf(
    key: ServiceKey,
    service: CachedKubeService,
    endpoints: readonly Endpoint[],
  ): ExportedSlices {
    const cached = this.#sides.mesh.services.entry(key);
    const rules = cached && compiledRulesOf(cached).rules;
    return exportedSlices(key, service, endpoints, (host) => this.#hosts.of(host), rules);
  }

  #isWatched(key: ServiceKey): boolean {
    return this.#exported(key) !== undefined || this.#services.selects(key);
  }

  /** Writes need current caches of Kubernetes and Weir: stale data could undo another controller's work. */
  #mayWrite(): boolean {
    const { cluster, mesh } = this.#sides;
    const isCurrent = !cluster.services.problem && !cluster.ownSlices.problem;
    return !this.#isStopped && mesh.isConnected && isCurrent;
  }

  /** @returns whether the instances outside Kubernetes have changed. */
  #note({ key, set }: CachedService): boolean {
    const former = this.#endpoints.get(key);
    const outside = nonKubernetesEndpoints(set.endpoints(), this.#sides.clusterName);
    this.#endpoints.set(key, outside);
    return former?.length !== outside.length || outside.some((one, i) => one !== former[i]);
  }

  #update(key: ServiceKey): void {
    const [service, endpoints] = [this.#exported(key), this.#endpoints.get(key)];
    this.#services.update(key, endpoints ?? []);
    this.#unresolved.delete(key);
    const names = service === undefined || this.#isStopped ? [] : hostsOf(endpoints ?? []);
    const hosts = this.#hosts.use(key, names);
    if (service === undefined) {
      this.#slices.get(key)?.want({ slices: new Map(), problems: [] });
      return;
    }
    const writer = this.#writerOf(key);
    if (endpoints === undefined) return;
    const wanted = this.#slicesOf(key, service, endpoints);
    // A DNS outage must not remove all of the Service's endpoints.
    const isBlind = names.some((host) => hosts.get(host) === undefined);
    if (isBlind && wanted.slices.size === 0) this.#unresolved.set(key, wanted.problems);
    else writer.want(wanted);
  }

  #writerOf(key: ServiceKey): SliceWriter {
    return this.#slices.getOrInsertComputed(
      key,
      () => new SliceWriter(key, this.#sides, () => this.#mayWrite()),
    );
  }
}

function hostsOf(endpoints: readonly Endpoint[]): string[] {
  return endpoints.flatMap(({ address }) => (address.kind === "hostname" ? [address.value] : []));
}
