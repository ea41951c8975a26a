import { isIP } from "node:net";
import type { ReaderPlace } from "../../../../discovery/core/reader-places.ts";
import { listAmong } from "../../../../discovery/view-lists.ts";
import type { RegisterInput } from "../../../../registry/core/admission.ts";
import { consulIdToInstanceId } from "../../../../shared/core/consul-names.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { addMetadataWithinLimits } from "../../../../shared/core/fitting-metadata.ts";
import {
  type Address,
  DEFAULT_WEIGHT,
  formatAddress,
  type Instance,
  NO_LOCALITY,
} from "../../../../shared/core/instance.ts";
import {
  type InstanceId,
  type RegistrationId,
  type ServiceKey,
  splitServiceKey,
} from "../../../../shared/core/names.ts";
import {
  checkLocality,
  DEFAULT_LEASE_MS,
  MAX_WEIGHT,
} from "../../../../shared/core/validate-instance.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import { validInstance } from "../../../../shared/wire/instance.ts";
import type { CandidateServiceViews } from "../named-services.ts";
import {
  decodeNativeField,
  encodeNativeField,
  hasOtherNacosName,
  type NacosName,
  nativePrefixOf,
} from "./names.ts";
import type { NacosInstance } from "./requests.ts";

const DEFAULT_CLUSTER = "DEFAULT";

export function nacosInstanceId({ ip, port }: Pick<NacosInstance, "ip" | "port">): InstanceId {
  return consulIdToInstanceId(formatAddress({ kind: "ip", value: ip }, port));
}

/** The registered values that a Weir instance cannot represent exactly. */
interface Overflow {
  readonly weight?: number;
  readonly clusterName?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

function weightOf(sent: number): number {
  return sent > 0
    ? Math.min(Math.max(1, Math.round(sent * DEFAULT_WEIGHT)), MAX_WEIGHT)
    : Math.floor(sent);
}

/** @throws MeshError INVALID_ARGUMENT that names the fields */
export function registrationOf(
  service: ServiceKey,
  name: NacosName,
  registrationId: RegistrationId,
  sent: NacosInstance,
): RegisterInput {
  const { ip, port, weight, healthy, enabled, clusterName, metadata } = sent;
  const address: Address = { kind: isIP(ip) === 0 ? "hostname" : "ip", value: ip };
  // The cluster maps to the zone, because Nacos clients prefer their own cluster as agents prefer their own zone.
  const locality = { ...NO_LOCALITY, zone: clusterName === DEFAULT_CLUSTER ? "" : clusterName };
  const isZone = checkLocality(undefined, "", locality) === undefined;
  const fitting = addMetadataWithinLimits(new Map(), metadata);
  const overflow: Overflow = {
    ...(weightOf(weight) !== weight * DEFAULT_WEIGHT && { weight }),
    ...(!isZone && { clusterName }),
    ...(fitting.size < metadata.size && { metadata: Object.fromEntries(metadata) }),
  };
  const instance: Instance = {
    ...splitServiceKey(service),
    id: nacosInstanceId(sent),
    address,
    ports: [{ name: "http", port, protocol: "http1" }],
    weight: enabled ? weightOf(weight) : 0,
    priority: 0,
    locality: isZone ? locality : NO_LOCALITY,
    metadata: fitting,
    native: encodeNativeField(name, overflow),
    // The weight 0 alone would leave a disabled instance as a last resort.
    health: healthy && enabled ? "healthy" : "unhealthy",
    registrationId,
    generation: 0,
    leaseMs: DEFAULT_LEASE_MS,
  };
  return { instance: validInstance(instance, "instance"), defaults: undefined };
}

export interface NacosServiceQuery extends NacosName {
  /** Comma-separated cluster names; empty for all clusters. */
  readonly clusters: string;
  readonly isHealthyOnly?: boolean;
}

/**
 * Builds Nacos' `ServiceInfo`. Omits instances that receive no requests, as Nacos omits disabled ones. While the
 * registry is incomplete, `hosts` is `null` instead of empty, so that clients keep their list.
 * @param nowMs Unix time; clients ignore a response that is not newer than the previous one
 */
export async function buildNacosServiceInfo(
  wanted: NacosServiceQuery,
  { views, isComplete }: CandidateServiceViews,
  nowMs: number,
  place: ReaderPlace,
) {
  const { serviceName: name, groupName, clusters, isHealthyOnly = false } = wanted;
  const names = clusters.split(",").filter(Boolean);
  const prefix = nativePrefixOf(wanted);
  const hosts: ReturnType<typeof hostOf>[] = [];
  const isWanted = (endpoint: Endpoint): boolean =>
    !hasOtherNacosName(endpoint.native, prefix) &&
    (names.length === 0 || names.includes(clusterOf(endpoint)));
  const pace = new EventLoopPacer();
  for (const view of views) {
    const endpoints = view.endpoints().filter(isWanted);
    const { shares } = listAmong({ kind: "nacos", place }, view, endpoints);
    await pace.each(endpoints, (endpoint) => {
      if (!shares.has(endpoint.id)) return;
      const host = hostOf(endpoint, `${groupName}@@${name}`, shares.get(endpoint.id));
      if (host.healthy || !isHealthyOnly) hosts.push(host);
    });
  }
  const usual = {
    cacheMillis: 10_000,
    checksum: "",
    allIPs: false,
    reachProtectionThreshold: false,
  };
  return {
    name,
    groupName,
    clusters,
    hosts: isComplete || hosts.length > 0 ? hosts : null,
    lastRefTime: nowMs,
    ...usual,
  };
}

function clusterOf({ native, locality }: Endpoint): string {
  const said: Overflow = decodeNativeField(native)?.overflow ?? {};
  return said.clusterName ?? (locality.zone || DEFAULT_CLUSTER);
}

function hostOf(endpoint: Endpoint, serviceName: string, weight: number = endpoint.weight) {
  const { id, address, ports, state, metadata, native } = endpoint;
  const said: Overflow = decodeNativeField(native)?.overflow ?? {};
  const isAsSaid = said.weight !== undefined && weightOf(said.weight) === weight;
  return {
    instanceId: id,
    ip: address.value,
    port: ports[0]?.port ?? 0,
    weight: isAsSaid ? said.weight : weight / DEFAULT_WEIGHT,
    healthy: state !== "unhealthy",
    enabled: true,
    ephemeral: true,
    clusterName: clusterOf(endpoint),
    serviceName,
    metadata: said.metadata ?? Object.fromEntries(metadata),
  };
}
