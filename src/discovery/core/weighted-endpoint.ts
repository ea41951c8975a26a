import type { Endpoint } from "../../shared/core/endpoint.ts";
import { hash64 } from "../../shared/core/hash.ts";

interface Reweighted extends Endpoint {
  readonly registered: Endpoint;
}

export function withRegisteredWeight(endpoint: Endpoint): Endpoint {
  return (endpoint as Partial<Reweighted>).registered ?? endpoint;
}

/** Returns the endpoint with another weight. The new hash is deterministic, so replicas have equal digests. */
export function withWeight(
  registered: Endpoint,
  weight: number,
  priority: number = registered.priority,
): Endpoint {
  const moved = priority === registered.priority ? "" : ` at ${priority}`;
  if (weight === registered.weight && moved === "") return registered;
  const { id, registrationId, address, ports, locality, state, metadata } = registered;
  const { operatorRevision, firstRegistered = 0 } = registered;
  const endpoint: Reweighted = {
    id,
    registrationId,
    address,
    ports,
    priority,
    locality,
    state,
    metadata,
    operatorRevision,
    firstRegistered,
    weight,
    registered,
    native: registered.native,
    contentVersion: registered.contentVersion,
    hash: hash64(`${registered.hash} ${weight}${moved}`),
  };
  return endpoint;
}
