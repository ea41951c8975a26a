import type { ServiceTrafficSummary, TrafficDetail } from "../../../api/traffic.ts";
import type { TrafficService } from "../../../api/traffic-service.ts";
import { isExternal } from "../../../discovery/core/external-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { RegisteredService } from "../../../registry/core/record.ts";
import type { Page, PageRequest } from "../../../registry/page.ts";
import { ALL_ITEMS_PAGE } from "../../../registry/page.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { externalEndpointsOf } from "../../../shared/core/external-service.ts";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { Imports } from "../regions/imports.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import type { Guard } from "../rights/guard.ts";
import { reportServiceCallers } from "../service-access/service-callers.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";

const NO_FIGURES = { traffic: undefined, requests: undefined, connections: undefined } as const;

export class TrafficAccess implements TrafficService {
  readonly #guard: Guard;
  readonly #replica: RegistryReplica;
  readonly #traffic: MeshTraffic;
  readonly #discovery: Discovery;
  readonly #imports: Imports;

  constructor(
    guard: Guard,
    replica: RegistryReplica,
    traffic: MeshTraffic,
    {
      discovery,
      regions,
    }: { readonly discovery: Discovery; readonly regions: { readonly imports: Imports } },
  ) {
    this.#imports = regions.imports;
    this.#discovery = discovery;
    this.#guard = guard;
    this.#replica = replica;
    this.#traffic = traffic;
  }

  async list(
    caller: Principal,
    namespace: string,
    page: PageRequest,
  ): Promise<Page<ServiceTrafficSummary>> {
    const { items, nextPageToken } = this.#registered(caller, namespace, page);
    const routed = nextPageToken === "" ? this.#unregistered(namespace) : [];
    const pace = new EventLoopPacer();
    const registered = await pace.map(items, ({ key, records, states }) =>
      this.#measured(key, records.size, states.healthy + states.suspect),
    );
    const others = await pace.map(routed, (key) => this.#summary(key, this.#imported(key) ?? []));
    return { items: [...registered, ...others], nextPageToken };
  }

  #registered(caller: Principal, namespace: string, page: PageRequest): Page<RegisteredService> {
    this.#guard.allowAll(caller, "list", namespace);
    return this.#replica.listServices(namespace, page);
  }

  async detail(caller: Principal, key: ServiceKey): Promise<TrafficDetail> {
    const endpoints = this.#endpointsOf(caller, key);
    const { clock } = this.#traffic;
    const stats = this.#traffic.of(key);
    const figuresOf = (id: string) => stats?.endpoints(clock.nowMs(), [id])[0] ?? NO_FIGURES;
    const pace = new EventLoopPacer();
    return {
      service: this.#summary(key, endpoints),
      instances: await pace.map(endpoints, ({ id, state }) => ({ ...figuresOf(id), id, state })),
      externalEndpoints: await pace.map(this.#external(key) ?? [], ({ id }) => ({
        ...figuresOf(id),
        id,
      })),
      callers: stats?.callers(clock.nowMs()) ?? [],
      operations: stats?.operations(clock.nowMs()) ?? [],
    };
  }

  /** @throws MeshError PERMISSION_DENIED or SERVICE_NOT_FOUND */
  #endpointsOf(caller: Principal, key: ServiceKey): readonly Endpoint[] {
    this.#guard.allow(caller, "list", key);
    return this.#imported(key) ?? this.#local(key);
  }

  async callers(
    ...[caller, { namespace, service }, page]: Parameters<TrafficService["callers"]>
  ): ReturnType<TrafficService["callers"]> {
    const { clock, startedAtMs } = this.#traffic;
    const { items, nextPageToken } =
      service === ""
        ? this.#registered(caller, namespace, page)
        : { items: [{ key: serviceKey(namespace, service) }], nextPageToken: "" };
    // Throws if the caller lacks the right or the service does not exist.
    if (service !== "") this.#endpointsOf(caller, serviceKey(namespace, service));
    const mode = this.#guard.rights.rules?.mode;
    const keys = items.map(({ key }) => key);
    if (service === "" && nextPageToken === "")
      keys.push(...this.#unregistered(namespace).filter((key) => this.#guard.isExternal(key)));
    return {
      items: await new EventLoopPacer().map(keys, (key) =>
        reportServiceCallers(key, this.#discovery, this.#traffic, mode, service !== ""),
      ),
      nextPageToken,
      observedMs: clock.nowMs() - startedAtMs,
    };
  }

  #imported(key: ServiceKey): readonly Endpoint[] | undefined {
    const view = this.#imports.covers(key) ? this.#imports.published.find(key) : undefined;
    return view?.exists ? view.endpoints() : undefined;
  }

  #external(key: ServiceKey): readonly Endpoint[] | undefined {
    return externalEndpointsOf(this.#discovery.find(key)?.resources);
  }

  #local(key: ServiceKey): readonly Endpoint[] {
    if (this.#traffic.routedOnly().includes(key)) return [];
    return this.#replica
      .listInstances(key, NO_METADATA, ALL_ITEMS_PAGE)
      .items.map(({ endpoint }) => endpoint);
  }

  #summary(key: ServiceKey, endpoints: readonly Endpoint[]): ServiceTrafficSummary {
    const serving = endpoints.filter(({ state }) => state === "healthy" || state === "suspect");
    return this.#measured(key, endpoints.length, serving.length);
  }

  #unregistered(namespace: string): ServiceKey[] {
    const { services } = this.#replica.registry;
    const external = this.#discovery
      .views()
      .flatMap((view) => (isExternal(view) && !services.has(view.key) ? view.key : []));
    const keys = [...new Set([...this.#traffic.routedOnly(), ...external])].sort();
    return keys.filter((key) => namespace === "" || splitServiceKey(key).namespace === namespace);
  }

  #measured(key: ServiceKey, instanceCount: number, servingCount: number): ServiceTrafficSummary {
    return {
      ...splitServiceKey(key),
      instanceCount,
      servingCount,
      externalEndpointCount: this.#external(key)?.length,
      ...(this.#traffic.of(key)?.figures(this.#traffic.clock.nowMs()) ?? NO_FIGURES),
    };
  }
}
