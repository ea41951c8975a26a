import type { Metadata } from "./instance.ts";
import type { ServiceKey } from "./names.ts";
import { parseJsonOrUndefined } from "./parse-json.ts";
import type { DeliveredResource } from "./resource.ts";

/**
 * Marks an instance whose ports accept mutual TLS with its service's identity. The mark is metadata, which replicas and
 * files of every release preserve and older agents ignore.
 */
export const MESH_TLS_MARK = { key: "weir-tls", value: "mesh" } as const;

/** The ALPN protocol for mutual TLS to a TCP port. Distinguishes the mesh's handshake from the application's own TLS. */
export const MESH_TCP_PROTOCOL = "weir-tcp";

/** The header that gives an application its caller's SPIFFE ID. Every listener strips it from client requests. */
export const CALLER_HEADER = "x-weir-caller";

/** The header that names the region of a caller from another region. Every listener strips it from client requests. */
export const CALLER_REGION_HEADER = "x-weir-caller-region";

export function speaksMeshTls({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata.get(MESH_TLS_MARK.key) === MESH_TLS_MARK.value;
}

export function withMeshTlsMark(metadata: Metadata): Metadata {
  return new Map(metadata).set(MESH_TLS_MARK.key, MESH_TLS_MARK.value);
}

/** Settings for ordinary (non-mesh) TLS to endpoints outside the mesh. */
export interface BackendTlsSpec {
  /** The name that the endpoints' certificates must contain. Default: the endpoint's address. */
  readonly serverName?: string | undefined;
  /** The trusted CAs as PEM. Default: the system's CAs. */
  readonly ca?: string | undefined;
}

export interface BackendEndpointTls extends BackendTlsSpec {
  readonly kind: "backend";
}

export const BACKEND_TLS_KIND = "BackendTls";

/**
 * Reads a service's `BackendTls`. An unreadable spec still enables TLS, with the defaults.
 * @param former is returned if the settings are unchanged
 */
export function backendTlsOf(
  resources: readonly DeliveredResource[] | undefined,
  former?: BackendEndpointTls,
): BackendEndpointTls | undefined {
  const json = resources?.find(({ kind }) => kind === BACKEND_TLS_KIND)?.spec;
  if (json === undefined) return undefined;
  const { serverName, ca }: BackendTlsSpec = parseJsonOrUndefined(json) ?? {};
  const isSame = former !== undefined && former.serverName === serverName && former.ca === ca;
  return isSame ? former : { kind: "backend", serverName, ca };
}

export interface MeshEndpointTls {
  readonly kind: "mesh";
  /** The service that the endpoint must prove, by its name in its own region. */
  readonly service: ServiceKey;
  readonly isTcp: boolean;
  /** The region that must have issued the endpoint's certificate. Default: this cluster. */
  readonly region?: string | undefined;
  /** The TLS server name that selects the endpoint at its region's relay. */
  readonly relayName?: string | undefined;
}

export function isThroughRelay(
  tls: EndpointTls | undefined,
): tls is MeshEndpointTls & { readonly relayName: string } {
  return tls?.kind === "mesh" && tls.relayName !== undefined;
}

/** How connections to an endpoint are secured. `isSameConnectionTarget` compares these settings. */
export type EndpointTls = MeshEndpointTls | BackendEndpointTls;
