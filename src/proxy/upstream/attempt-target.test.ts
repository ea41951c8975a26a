import { expect, test } from "vitest";
import { anInstance } from "../../../test/support/registry/builders.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { attemptTargetOf } from "./attempt-target.ts";
import { Transport } from "./transport.ts";

test.each([
  ["http", "https", "mirrored-from", "backend"],
  ["grpc", "grpcs", "mirrored-from", "backend"],
  ["tcp", "https", "mirrored-from", undefined],
  ["http", "http", "mirrored-from", undefined],
  ["http", "https", "team", undefined],
] as const)(
  "%s traffic to the port %s with the label %s uses TLS: %s",
  (traffic, name, label, kind) => {
    const key = serviceKey("default", "orders");
    const endpoint: Endpoint = {
      ...anInstance({ ports: [{ name, port: 443, protocol: "tcp" }] }),
      metadata: new Map([[label, "x"]]),
      state: "healthy",
      hash: 0n,
      operatorRevision: 0,
    };
    const target = attemptTargetOf(key, endpoint, undefined, traffic, new Transport(key));
    expect([target?.port, target?.tls?.kind]).toEqual([443, kind]);
  },
);
