import type { Address } from "../../shared/core/instance.ts";
import type { EndpointTls } from "../../shared/core/mesh-tls.ts";

interface Place {
  readonly address: Address;
  readonly port: number;
  readonly tls?: EndpointTls | undefined;
}

/** Whether two endpoints have the same address, port and TLS settings, so that they can share connections. */
export function isSameConnectionTarget(a: Place, b: Place): boolean {
  if (a === b) return true;
  if (a.tls !== b.tls) return false;
  return (
    a.port === b.port && a.address.kind === b.address.kind && a.address.value === b.address.value
  );
}

/** Returns a separate pool key for upstreams pinned to one instance, so that a failback keeps their connections. */
export function pinnedPoolKey(key: string): string {
  return `${key}\npinned`;
}
