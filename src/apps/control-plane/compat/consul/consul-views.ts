import { hash } from "node:crypto";
import { isIPv4, isIPv6 } from "node:net";
import { withRegisteredWeight } from "../../../../discovery/core/weighted-endpoint.ts";
import { oncePerVersion } from "../../../../discovery/version-cache.ts";
import {
  CONSUL_CHECKS_KEY,
  CONSUL_ID_KEY,
  CONSUL_NAME_KEY,
  CONSUL_NATIVE_PREFIX,
  consulMetaFromMetadata,
  tagsFromMetadata,
} from "../../../../shared/core/consul-metadata.ts";
import { CONSUL_SERVER_PORT } from "../../../../shared/core/consul-names.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { DEFAULT_WEIGHT } from "../../../../shared/core/instance.ts";
import type { ServiceEndpointEntry } from "../../reads/endpoint-index.ts";
import { DEFAULT_DATACENTER } from "../datacenter.ts";
import type { CheckDefinition, CheckStatus } from "./check-definition.ts";
import { MACHINE_CHECK_ID, UNCHECKED_MACHINE } from "./machine-check.ts";
import { type CatalogNode, type ConsulRegistration, decodeConsulNative } from "./registration.ts";
import type { CheckResult } from "./running-check.ts";
import type { ServiceDefinition } from "./service-definition.ts";

export interface CheckView {
  readonly CheckID: string;
  readonly Name: string;
  readonly Status: CheckStatus;
  readonly Notes: string;
  readonly Output: string;
  readonly Type: string;
}

export interface ConsulInstanceView {
  readonly node: ReturnType<typeof buildNodeView>;
  readonly service: ReturnType<typeof serviceView>;
  readonly nodeChecks: readonly CheckView[];
  readonly checks: readonly CheckView[];
}

/** The node check that Consul reports for each agent. Source: hashicorp/consul, agent/structs/catalog.go. */
function machineCheck({ status, output }: CheckResult = UNCHECKED_MACHINE): CheckView {
  return {
    CheckID: MACHINE_CHECK_ID,
    Name: "Serf Health Status",
    Status: status,
    Notes: "",
    Output: output,
    Type: "",
  };
}

/**
 * Converts any instance to Consul's format, whichever API registered it.
 * @param isWeighed includes the effective weights, which requires reading all of the service's endpoints
 */
export function toConsulInstance(
  { view, endpoint }: ServiceEndpointEntry,
  isWeighed: boolean,
): ConsulInstanceView {
  const instance = buildInstanceView(
    decodeConsulNative(endpoint.native) ?? deriveRegistration(view.service, endpoint),
    endpoint,
  );
  const unit = isWeighed ? weightUnit(view) : undefined;
  return unit === undefined ? instance : withConsulWeight(instance, endpoint.weight / unit);
}

export function withConsulWeight(instance: ConsulInstanceView, weight: number): ConsulInstanceView {
  return {
    ...instance,
    service: { ...instance.service, Weights: { Passing: weight, Warning: weight } },
  };
}

/**
 * Returns the divisor that converts a service's weights to Consul weights. The divisor is the default weight if all
 * weights are multiples of it, and otherwise 1. Returns `undefined` if all weights came unchanged from Consul clients.
 */
const weightUnit = oncePerVersion((view): number | undefined => {
  const endpoints = view.endpoints();
  const isAsGiven = endpoints.every(
    (one) => one.native?.startsWith(CONSUL_NATIVE_PREFIX) && withRegisteredWeight(one) === one,
  );
  const isWhole = endpoints.every(({ weight }) => weight % DEFAULT_WEIGHT === 0);
  const step = isWhole ? DEFAULT_WEIGHT : 1;
  return isAsGiven ? undefined : step;
});

export function hostOfInstance({ kind, value }: Endpoint["address"]): string {
  return kind === "unix" ? "localhost" : value;
}

export function buildInstanceView(
  registration: ConsulRegistration,
  { state }: Pick<Endpoint, "state">,
): ConsulInstanceView {
  const { definition, node } = registration;
  const results = new Map(registration.results);
  const checks = definition.checks.map((check): CheckView => {
    const { status = check.status, output = check.output ?? "" } = results.get(check.id) ?? {};
    return {
      CheckID: check.id,
      Name: check.name,
      Status: status,
      Notes: check.notes,
      Output: output,
      Type: typeOf(check),
    };
  });
  const nodeChecks = node === undefined ? [machineCheck(results.get(MACHINE_CHECK_ID))] : [];
  const { maintenance, nodeMaintenance } = registration;
  if (state === "draining" && nodeMaintenance !== undefined)
    nodeChecks.unshift(maintenanceCheck("node", "", nodeMaintenance));
  if (state === "draining" && (maintenance !== undefined || nodeMaintenance === undefined)) {
    checks.push(
      maintenanceCheck("service", `:${definition.id}`, maintenance ?? "it is being drained"),
    );
  }
  return {
    node: buildNodeView(node ?? hostOfInstance(definition.address)),
    service: serviceView(definition, node),
    nodeChecks,
    checks,
  };
}

/** Describes a replica as an instance of the `consul` service, as Consul lists its own servers. */
export function replicaInstanceView(host: string): ConsulInstanceView {
  const address = { kind: "ip", value: host } as const;
  const definition = {
    id: "consul",
    name: "consul",
    tags: [],
    meta: {},
    address,
    port: CONSUL_SERVER_PORT,
    weight: DEFAULT_WEIGHT,
    region: "",
    zone: "",
    checks: [],
  };
  return buildInstanceView(
    { definition, caller: "", machine: "", results: [] },
    { state: "healthy" },
  );
}

/** An instance with every field that a filter can select, used to validate selectors. */
export const SAMPLE_INSTANCE_VIEW: ConsulInstanceView = {
  ...replicaInstanceView("127.0.0.1"),
  service: {
    ...replicaInstanceView("127.0.0.1").service,
    SocketPath: "",
    Locality: { Region: "", Zone: "" },
  },
  checks: [{ ...machineCheck(), CheckID: "service:consul" }],
};

/** Views are built in the default datacenter, so that the usual case needs no copy. */
export function inDatacenter(instance: ConsulInstanceView, name: string): ConsulInstanceView {
  const { node } = instance;
  return node.Datacenter === name ? instance : { ...instance, node: { ...node, Datacenter: name } };
}

export function worstStatus(checks: readonly Pick<CheckView, "Status">[]): CheckStatus {
  const has = (status: CheckStatus) => checks.some(({ Status }) => Status === status);
  if (has("critical")) return "critical";
  return has("warning") ? "warning" : "passing";
}

/** An entry of `/v1/health/service/NAME`. */
export function toHealthEntry(instance: ConsulInstanceView) {
  return { Node: instance.node, Service: instance.service, Checks: nodeAndServiceChecks(instance) };
}

/** An entry of `/v1/catalog/service/NAME`. */
export function toCatalogEntry({
  node: { Meta, ...node },
  service: { ID, Service, ...service },
}: ConsulInstanceView) {
  const fields = Object.entries(service).map(([name, value]) => [`Service${name}`, value]);
  return {
    ...node,
    NodeMeta: Meta,
    ServiceID: ID,
    ServiceName: Service,
    ServiceTags: service.Tags,
    ...(Object.fromEntries(fields) as object),
  };
}

export function serviceCheckEntries({ node, service, checks }: ConsulInstanceView) {
  const { ID: ServiceID, Service: ServiceName, Tags: ServiceTags } = service;
  return checks.map((check) => ({
    Node: node.Node,
    ...check,
    ServiceID,
    ServiceName,
    ServiceTags,
  }));
}

export function nodeAndServiceChecks(
  instance: ConsulInstanceView,
): ReturnType<typeof serviceCheckEntries> {
  const service = { ...instance.service, ID: "", Service: "", Tags: [] };
  return [
    ...serviceCheckEntries({ ...instance, service, checks: instance.nodeChecks }),
    ...serviceCheckEntries(instance),
  ];
}

/** Builds a Consul node from a catalog node, or from a host address at which instances run. */
export function buildNodeView(node: string | CatalogNode) {
  const { id, name, address, meta, taggedAddresses }: CatalogNode =
    typeof node === "string"
      ? {
          id: nodeIdOf(node),
          name: node,
          address: node,
          meta: {},
          taggedAddresses: { lan: node, wan: node },
        }
      : node;
  return {
    ID: id,
    Node: name,
    Address: address,
    Datacenter: DEFAULT_DATACENTER,
    TaggedAddresses: taggedAddresses,
    Meta: meta,
  };
}

/** Derives a node UUID from an address. Traefik uses it to distinguish instances with the same service ID. */
function nodeIdOf(address: string): string {
  return hash("sha256", address).replace(/(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

function serviceView(definition: ServiceDefinition, node: CatalogNode | undefined) {
  const { id, name, tags, meta, address, port, weight, weights, region, zone } = definition;
  const isSocket = address.kind === "unix";
  // Consul's agent adds the service's address as the tagged addresses `lan_*` and `wan_*`.
  const family = (isIPv4(address.value) && "ipv4") || (isIPv6(address.value) && "ipv6");
  const own = { Address: address.value, Port: port };
  const added = family && node === undefined && { [`lan_${family}`]: own, [`wan_${family}`]: own };
  return {
    Kind: "",
    ID: id,
    Service: name,
    Tags: tags,
    Address: isSocket ? "" : address.value,
    ...(isSocket && { SocketPath: address.value }),
    TaggedAddresses: { ...added, ...definition.taggedAddresses },
    Port: port,
    Meta: meta,
    Weights: {
      Passing: weights?.passing ?? weight / DEFAULT_WEIGHT,
      Warning: weights?.warning ?? 1,
    },
    EnableTagOverride: definition.enableTagOverride ?? false,
    ...(region !== "" && { Locality: { Region: region, Zone: zone } }),
  };
}

/** Derives a Consul registration for an instance from another API or from release 0.1. Its health becomes a check. */
function deriveRegistration(
  service: string,
  { id, address, ports, metadata, locality, weight, state }: Endpoint,
): ConsulRegistration {
  const [ownId, name] = [
    metadata.get(CONSUL_ID_KEY) ?? id,
    metadata.get(CONSUL_NAME_KEY) ?? service,
  ];
  const statuses = (
    metadata.get(CONSUL_CHECKS_KEY) ?? (state === "unhealthy" ? "critical" : "passing")
  ).split(",") as CheckStatus[];
  const checks = statuses.map((status, index) => ({
    id: `service:${ownId}${statuses.length > 1 ? `:${index + 1}` : ""}`,
    name: `Service '${name}' check`,
    notes: "",
    status,
  }));
  const labels = {
    tags: tagsFromMetadata(metadata),
    meta: consulMetaFromMetadata(metadata),
    region: locality.region,
    zone: locality.zone,
  };
  const definition = {
    id: ownId,
    name,
    address,
    port: ports[0]?.port ?? 0,
    weight,
    checks,
    ...labels,
  };
  return { definition, caller: "", machine: "", results: [] };
}

function typeOf({ ttlMs, plan }: CheckDefinition): string {
  return ttlMs === undefined ? (plan?.target.kind ?? "") : "ttl";
}

/** Source: hashicorp/consul, agent.EnableServiceMaintenance and EnableNodeMaintenance. */
function maintenanceCheck(of: "service" | "node", suffix: string, reason: string): CheckView {
  return {
    CheckID: `_${of}_maintenance${suffix}`,
    Name: `${of === "node" ? "Node" : "Service"} Maintenance Mode`,
    Status: "critical",
    Notes:
      reason ||
      `Maintenance mode is enabled for this ${of}, but no reason was provided. This is a default message.`,
    Output: "",
    Type: "maintenance",
  };
}
