import { EndpointSet } from "../../../src/discovery/core/endpoint-set.ts";
import type { EndpointsUpdate } from "../../../src/discovery/core/update.ts";
import {
  digestAdd,
  EMPTY_DIGEST,
  type EndpointSetDigest,
} from "../../../src/shared/core/digest.ts";
import type {
  Endpoint,
  EndpointRemoval,
  EndpointState,
  RemovalReason,
} from "../../../src/shared/core/endpoint.ts";
import { hash64 } from "../../../src/shared/core/hash.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../../src/shared/core/names.ts";

/** Epoch of the server that sends the updates. */
export const TEST_EPOCH = 7;

export interface EndpointOverrides {
  readonly process?: string;
  readonly state?: EndpointState;
  readonly revision?: number;
  readonly port?: number;
  readonly weight?: number;
  /** The time when the process first registered at any replica. */
  readonly since?: number;
}

/** An endpoint with a hash of its content, as a server would send it. */
export function anEndpoint(id: string, overrides: EndpointOverrides = {}): Endpoint {
  const {
    process = `${id}-1`,
    state = "healthy",
    revision = 0,
    port = 80,
    weight = 100,
  } = overrides;
  return {
    id: id as InstanceId,
    registrationId: process as RegistrationId,
    address: { kind: "ip", value: "10.0.0.1" },
    ports: [{ name: "http", port, protocol: "http1" }],
    weight,
    priority: 0,
    locality: NO_LOCALITY,
    state,
    metadata: NO_METADATA,
    hash: hash64([id, process, state, port, weight].join("|")),
    operatorRevision: revision,
    ...(overrides.since !== undefined && { firstRegistered: overrides.since }),
  };
}

export function aRemoval(
  id: string,
  reason: RemovalReason = "deregistered",
  process = `${id}-1`,
): EndpointRemoval {
  return { id: id as InstanceId, registrationId: process as RegistrationId, reason };
}

export function endpointsDigestOf(endpoints: readonly Endpoint[]): EndpointSetDigest {
  return endpoints.reduce((digest, { hash }) => digestAdd(digest, hash), EMPTY_DIGEST);
}

export const EMPTY_SNAPSHOT: EndpointsUpdate = {
  type: "endpoints",
  kind: "snapshot",
  namespace: "default",
  service: "orders",
  fromVersion: 0,
  version: 1,
  chunk: 0,
  isLastChunk: true,
  settled: true,
  exists: true,
  upserts: [],
  removals: [],
  digest: EMPTY_DIGEST,
};

export function aSnapshot(
  upserts: Endpoint[],
  more: Partial<EndpointsUpdate> = {},
): EndpointsUpdate {
  return { ...EMPTY_SNAPSHOT, upserts, digest: endpointsDigestOf(upserts), ...more };
}

export function aDelta(fromVersion: number, after: Endpoint[], more: Partial<EndpointsUpdate>) {
  const digest = endpointsDigestOf(after);
  return {
    ...EMPTY_SNAPSHOT,
    kind: "delta" as const,
    fromVersion,
    version: fromVersion + 1,
    digest,
    ...more,
  };
}

/** Returns the sorted endpoint ids, with `:state` appended unless the endpoint is healthy. */
export function endpointIds(set: EndpointSet): string[] {
  return set
    .endpoints()
    .map(({ id, state }) => (state === "healthy" ? id : `${id}:${state}`))
    .sort();
}

export function endpointSetOf(...endpoints: Endpoint[]): EndpointSet {
  const set = new EndpointSet();
  set.apply(aSnapshot(endpoints), TEST_EPOCH);
  return set;
}

export const ENDPOINT_A = anEndpoint("a");
export const ENDPOINT_B = anEndpoint("b");
export const ENDPOINT_C = anEndpoint("c");
export const ENDPOINT_A_DRAINING = anEndpoint("a", { state: "draining", revision: 1 });
