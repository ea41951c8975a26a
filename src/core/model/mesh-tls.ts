import type { Metadata } from "./instance.ts";
import type { ServiceKey } from "./names.ts";

/**
 * Marks an instance whose ports take mutual TLS with the identity of its service. It is metadata, because replicas
 * and files of every release carry that, and older agents ignore it.
 */
export const MESH_TLS_MARK = { key: "weir-tls", value: "mesh" } as const;

/** The ALPN protocol of mutual TLS to a TCP port. It tells the mesh's handshake from one of the program's own protocol. */
export const MESH_TCP_PROTOCOL = "weir-tcp";

/** Tells a program the SPIFFE ID of its caller. Every listener removes it from what clients send. */
export const CALLER_HEADER = "x-weir-caller";

export function speaksMeshTls({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata.get(MESH_TLS_MARK.key) === MESH_TLS_MARK.value;
}

export function withMeshTlsMark(metadata: Metadata): Metadata {
  return new Map(metadata).set(MESH_TLS_MARK.key, MESH_TLS_MARK.value);
}

/** Plain TLS to endpoints outside the mesh. */
export interface BackendTlsSpec {
  /** The name that their certificates must have. Default: an endpoint's address. */
  readonly serverName?: string | undefined;
  /** PEM. Default: the system's CAs. */
  readonly ca?: string | undefined;
}

/** How connections to an endpoint are secured. Equal settings are one object, so that pools can compare them. */
export type EndpointTls =
  | { readonly kind: "mesh"; readonly service: ServiceKey; readonly isTcp: boolean }
  | ({ readonly kind: "backend" } & BackendTlsSpec);
