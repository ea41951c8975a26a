import { CHECKS, ID, metaIn, NAME, tagsIn } from "../../../../core/consul/consul-metadata.ts";
import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import type { Endpoint } from "../../../../core/model/endpoint.ts";
import { DEFAULT_WEIGHT } from "../../../../core/model/instance.ts";
import type { Listed } from "../../reads/endpoint-index.ts";
import type { CheckStatus } from "./check-definition.ts";

/** Consul's default. A mesh has no datacenters. */
export const DATACENTER = "dc1";

/** A check in Consul's words. */
export interface CheckView {
  readonly CheckID: string;
  readonly Name: string;
  readonly Status: CheckStatus;
  readonly Notes: string;
  readonly Output: string;
}

/** An instance in Consul's words. */
export interface InstanceView {
  readonly node: string;
  readonly service: object & {
    readonly ID: string;
    readonly Service: string;
    readonly Tags: readonly string[];
    readonly Address: string;
    readonly Port: number;
    readonly Meta: Readonly<Record<string, string>>;
    readonly Weights: object;
  };
  readonly checks: readonly CheckView[];
}

/** What the agent that keeps an instance knows of it. */
export interface KeptFacts {
  readonly checks: readonly CheckView[];
  /** Why it is in maintenance, if that was said. */
  readonly drainReason: string;
}

/** @returns `undefined` for instances that this agent does not keep */
export type FindKept = (endpoint: Endpoint) => KeptFacts | undefined;

/** Consul has whole numbers, of which 1 is the default; finer steps are shown as Weir counts them. */
export function weightUnit(view: ServiceView): number {
  return view.endpoints().every(({ weight }) => weight % DEFAULT_WEIGHT === 0) ? DEFAULT_WEIGHT : 1;
}

export function nodeOf({ address }: Endpoint): string {
  return address.kind === "unix" ? "localhost" : address.value;
}

/** An instance, whatever way it registered. @param unit the `weightUnit` of its service, where weights are shown */
export function instanceOf(
  { view, endpoint }: Listed,
  findKept: FindKept,
  unit = DEFAULT_WEIGHT,
): InstanceView {
  const { id, address, ports, metadata, locality, weight } = endpoint;
  const isSocket = address.kind === "unix";
  const name = metadata.get(NAME) ?? view.service;
  const service = {
    ID: metadata.get(ID) ?? id,
    Service: name,
    Tags: tagsIn(metadata),
    Address: isSocket ? "" : address.value,
    ...(isSocket && { SocketPath: address.value }),
    Port: ports[0]?.port ?? 0,
    Meta: metaIn(metadata),
    Weights: { Passing: weight / unit, Warning: weight / unit },
    EnableTagOverride: false,
    ...(locality.region !== "" && {
      Locality: { Region: locality.region, Zone: locality.zone },
    }),
  };
  return {
    node: nodeOf(endpoint),
    service,
    checks: checksOf(endpoint, service.ID, name, findKept(endpoint)),
  };
}

export function statusOf(checks: readonly CheckView[]): CheckStatus {
  const has = (status: CheckStatus) => checks.some(({ Status }) => Status === status);
  if (has("critical")) return "critical";
  return has("warning") ? "warning" : "passing";
}

/** An entry of `/v1/health/service/NAME`. */
export function healthEntry(instance: InstanceView): object {
  const { node, service } = instance;
  return { Node: nodeView(node), Service: service, Checks: checkEntries(instance) };
}

/** An entry of `/v1/catalog/service/NAME`. */
export function catalogEntry({ node, service }: InstanceView): object {
  const { Node, Meta, ...about } = nodeView(node);
  return {
    ...{ Node, ...about, NodeMeta: Meta },
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceTags: service.Tags,
    ServiceAddress: service.Address,
    ServicePort: service.Port,
    ServiceMeta: service.Meta,
    ServiceWeights: service.Weights,
    ServiceEnableTagOverride: false,
  };
}

export function checkEntries({ node, service, checks }: InstanceView): CheckView[] {
  const { ID: ServiceID, Service: ServiceName, Tags: ServiceTags } = service;
  return checks.map((check) => ({ Node: node, ...check, ServiceID, ServiceName, ServiceTags }));
}

/** Consul's node is a machine: here, an address at which instances run. */
export function nodeView(address: string) {
  return {
    ...{ ID: "", Node: address, Address: address, Datacenter: DATACENTER },
    ...{ TaggedAddresses: { lan: address, wan: address }, Meta: {} },
  };
}

/** Of its checks, as its state and metadata tell them. */
export function statusesOf({ state, metadata }: Endpoint): CheckStatus[] {
  const health = state === "unhealthy" ? "critical" : "passing";
  return (metadata.get(CHECKS) ?? health).split(",") as CheckStatus[];
}

function checksOf(
  endpoint: Endpoint,
  id: string,
  name: string,
  kept: KeptFacts | undefined,
): readonly CheckView[] {
  const statuses = statusesOf(endpoint);
  const guessed = statuses.map((Status, index) => ({
    CheckID: `service:${id}${statuses.length > 1 ? `:${index + 1}` : ""}`,
    Name: `Service '${name}' check`,
    Status,
    Notes: "",
    Output: "",
  }));
  const checks = kept === undefined || kept.checks.length === 0 ? guessed : kept.checks;
  if (endpoint.state !== "draining") return checks;
  return [...checks, maintenanceCheck(id, kept?.drainReason || "it is being drained")];
}

/** What Consul shows of a service that was taken out. Source: hashicorp/consul, agent.EnableServiceMaintenance. */
function maintenanceCheck(id: string, reason: string): CheckView {
  return {
    CheckID: `_service_maintenance:${id}`,
    Name: "Service Maintenance Mode",
    Status: "critical",
    Notes: reason,
    Output: "",
  };
}
