import { choosePort, type TrafficKind } from "../../../../routing/core/port-choice.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { Address, Port } from "../../../../shared/core/instance.ts";
import { speaksMeshTls } from "../../../../shared/core/mesh-tls.ts";
import { isImportedTlsPort } from "../../../../shared/core/mirrored-instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { DeliveredResource } from "../../../../shared/core/resource.ts";
import { serviceSpiffeId } from "../../../../shared/core/spiffe-id.ts";
import type { ClusterTrust } from "../../../../shared/core/trust.ts";

/** TLS to endpoints outside the mesh. */
export interface BackendTls {
  /** The server certificate must contain one of these names. */
  readonly names: readonly string[];
  /** The CA certificates as PEM; `undefined` uses the system's trust store. */
  readonly ca: string | undefined;
}

export interface ClusterTls {
  /** The SPIFFE ID that mTLS-capable endpoints must present. If `undefined`, clients use plaintext. */
  readonly serverId: string | undefined;
  /** Whether clients use mutual TLS for every endpoint. */
  readonly isMutualOnly: boolean;
  /** The TLS settings for endpoints that do not accept the mesh's mutual TLS. */
  readonly backend: BackendTls | undefined;
  /** The TLS settings for imported TLS ports, unless `backend` covers them. */
  readonly imported?: BackendTls | undefined;
}

export interface ServiceTlsInputs {
  readonly key: ServiceKey;
  readonly resources: readonly DeliveredResource[] | undefined;
  endpoints(): readonly Endpoint[];
}

/** @param trust `undefined` for a client without an identity */
export function clusterTlsOf(
  service: ServiceTlsInputs,
  trust: ClusterTrust | undefined,
): ClusterTls {
  const spec = specOf<{ serverName?: string; ca?: string }>(service, "BackendTls");
  const unmarked = trust || spec ? service.endpoints().filter((one) => !speaksMeshTls(one)) : [];
  const names = spec?.serverName ? [spec.serverName] : namesOf(unmarked.map((one) => one.address));
  const backend = spec && { names, ca: spec.ca };
  if (trust === undefined) return { serverId: undefined, isMutualOnly: false, backend };
  const isMutualOnly = unmarked.length === 0 || requiresMeshTls(service, trust);
  return { serverId: serviceSpiffeId(trust.trustDomain, service.key), isMutualOnly, backend };
}

/** Whether Envoy starts TLS itself. At a TCP port, Envoy may be passing its caller's own TLS connection through. */
export function needsImportedTls(endpoint: Endpoint, port: Port | undefined): boolean {
  return port !== undefined && port.protocol !== "tcp" && isImportedTlsPort(endpoint, port);
}

/** Adds the settings for the cluster's imported TLS ports, which are verified as agents verify them. */
export function withImportedTls(
  tls: ClusterTls,
  endpoints: readonly Endpoint[],
  traffic: TrafficKind,
  port: string | undefined,
): ClusterTls {
  if (tls.backend !== undefined || traffic === "tcp") return tls;
  const secure = endpoints.filter((one) =>
    needsImportedTls(one, choosePort(one.ports, traffic, port)),
  );
  if (secure.length === 0) return tls;
  return { ...tls, imported: { names: namesOf(secure.map((one) => one.address)), ca: undefined } };
}

/** Returns the endpoints to send to a client, which excludes plaintext endpoints if mutual TLS is required. */
export function reachableEndpoints(
  service: ServiceTlsInputs,
  trust: ClusterTrust | undefined,
): readonly Endpoint[] {
  const endpoints = service.endpoints();
  return trust && requiresMeshTls(service, trust) ? endpoints.filter(speaksMeshTls) : endpoints;
}

/** In strict mode, a caller with an identity must use mutual TLS, unless the service has a `BackendTls`. */
function requiresMeshTls(service: ServiceTlsInputs, trust: ClusterTrust): boolean {
  const mode = specOf<{ mode?: string }>(service, "Access")?.mode ?? trust.mode;
  return mode === "strict" && specOf(service, "BackendTls") === undefined;
}

function namesOf(addresses: readonly Address[]): string[] {
  return [
    ...new Set(addresses.flatMap(({ kind, value }) => (kind === "unix" ? [] : value))),
  ].sort();
}

function specOf<Spec>({ resources }: ServiceTlsInputs, kind: string): Spec | undefined {
  const json = resources?.find((one) => one.kind === kind)?.spec;
  return json === undefined ? undefined : JSON.parse(json);
}
