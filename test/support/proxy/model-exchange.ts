import type { MeshIdentity } from "../../../src/identity/mesh-identity.ts";
import type { Exchange } from "../../../src/proxy/exchange.ts";
import type { ClusterTrust } from "../../../src/shared/core/trust.ts";

/** Creates a `POST` to `orders` whose attempts a model of the network answers. */
export function modelExchange(
  given: Pick<Exchange, "attempt" | "reject"> & Partial<Exchange>,
): Exchange {
  return {
    traffic: "http",
    method: "POST",
    host: "orders.weir",
    path: "/",
    clientAddress: "127.0.0.1",
    canReplay: true,
    isUploaded: true,
    bytesRelayed: 0,
    hasLength: true,
    header: () => "",
    addHeader: () => undefined,
    limitBody: () => true,
    copy: (use) => use(undefined),
    respond: ({ status, reason, message }) => given.reject(status, reason, message),
    ...given,
  };
}

/** Creates an identity without keys, for a data plane that opens no real connections. */
export function modelIdentity(service: string, regions: readonly string[]): MeshIdentity {
  const authority = { trustDomain: "weir", roots: "", revoked: [] };
  const trust: ClusterTrust = {
    ...authority,
    version: 1,
    mode: "strict",
    regions: regions.map((name) => ({ ...authority, name })),
  };
  const id = `spiffe://weir/ns/default/svc/${service}`;
  const svids = [{ id, cert: "", key: "", expiresAtMs: Number.POSITIVE_INFINITY }] as const;
  return { svids: () => svids, trust: () => trust, onChange: () => () => undefined };
}
