import type { SavedService } from "../../../src/client/last-known-good.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../../src/shared/core/names.ts";

export function savedEndpoint(number: number): Endpoint {
  return {
    id: `i-${number}` as InstanceId,
    registrationId: `r-${number}` as RegistrationId,
    address: { kind: "ip", value: "10.0.0.7" },
    ports: [{ name: "http", port: 8080, protocol: "http1" }],
    weight: 100,
    priority: 0,
    locality: NO_LOCALITY,
    state: "healthy",
    metadata: NO_METADATA,
    hash: 2n ** 63n + BigInt(number),
    operatorRevision: number,
    firstRegistered: number,
  };
}

export function savedService(name: string, endpointCount: number): SavedService {
  const endpoints = Array.from({ length: endpointCount }, (_, i) => savedEndpoint(i));
  const digest = { count: endpointCount, sum: 7n };
  const resume = { epoch: 1_700_000_000_000, version: 9, digest };
  return { namespace: "default", service: name, endpoints, resume };
}
