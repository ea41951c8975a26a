import type { Address } from "../model/instance.ts";
import type { EndpointTls } from "../model/mesh-tls.ts";

interface Place {
  readonly address: Address;
  readonly port: number;
  readonly tls?: EndpointTls | undefined;
}

/** Whether both have the same address, port and TLS, so that connections can be shared. An endpoint may change each. */
export function isSamePlace(a: Place, b: Place): boolean {
  if (a === b) return true;
  if (a.tls !== b.tls) return false;
  return (
    a.port === b.port && a.address.kind === b.address.kind && a.address.value === b.address.value
  );
}

/** The pool key for the connections of upstreams that select this very instance, which a failback must leave alone. */
export function pinnedKey(key: string): string {
  return `${key}\npinned`;
}
