import type { ServiceTrafficSummary, TrafficDetail } from "../../../api/traffic.ts";
import type { TrafficService } from "../../../api/traffic-service.ts";
import { isExternal } from "../../../discovery/core/external-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { Page, PageRequest } from "../../../registry/page.ts";
import { ALL_ITEMS_PAGE } from "../../../registry/page.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { externalEndpointsOf } from "../../../shared/core/external-service.ts";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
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

  list(caller: Principal, namespace: string, page: PageRequest): Page<ServiceTrafficSummary> {
    const { items, nextPageToken } = this.#registered(caller, namespace, page);
    const routed = nextPageToken === "" ? this.#unregistered(namespace) : [];
    return {
      items: [...items, ...routed.map((key) => this.#summary(key, this.#imported(key) ?? []))],
      nextPageToken,
    };
  }

  #registered(
    caller: Principal,
    namespace: string,
    page: PageRequest,
  ): Page<ServiceTrafficSummary> {
    this.#guard.allowAll(caller, "list", namespace);
    const { items, nextPageToken } = this.#replica.listServices(namespace, page);
    const services = items.map(({ key, records, states }) =>
      this.#measured(key, records.size, states.healthy + states.suspect),
    );
    return { items: services, nextPageToken };
  }

  detail(caller: Principal, key: ServiceKey): TrafficDetail {
    this.#guard.allow(caller, "list", key);
    const endpoints = this.#imported(key) ?? this.#local(key);
    const stats = this.#traffic.of(key);
    const nowMs = this.#traffic.clock.nowMs();
    const byId = new Map(stats?.endpoints(nowMs).map((one) => [one.id, one]));
    return {
      service: this.#summary(key, endpoints),
      instances: endpoints.map(({ id, state }) => ({
        ...(byId.get(id) ?? NO_FIGURES),
        id,
        state,
      })),
      externalEndpoints: (this.#external(key) ?? []).map(({ id }) => ({
        ...(byId.get(id) ?? NO_FIGURES),
        id,
      })),
      callers: stats?.callers(nowMs) ?? [],
      operations: stats?.operations(nowMs) ?? [],
    };
  }

  callers(
    ...[caller, { namespace, service }, page]: Parameters<TrafficService["callers"]>
  ): ReturnType<TrafficService["callers"]> {
    const { clock, startedAtMs } = this.#traffic;
    const { items, nextPageToken } =
      service === ""
        ? this.#registered(caller, namespace, page)
        : { items: [{ namespace, service }], nextPageToken: "" };
    // Throws if the caller lacks the right or the service does not exist.
    if (service !== "") this.detail(caller, serviceKey(namespace, service));
    const mode = this.#guard.rights.rules?.mode;
    const keys = items.map((one) => serviceKey(one.namespace, one.service));
    if (service === "" && nextPageToken === "")
      keys.push(...this.#unregistered(namespace).filter((key) => this.#guard.isExternal(key)));
    return {
      items: keys.map((key) =>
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
