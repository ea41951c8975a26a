import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { registrationWarnings } from "./registration-warnings.ts";

const resource = (kind: string, spec: object) => [
  { kind, spec: JSON.stringify(spec), revision: 1 },
];
const LOOPBACK = { address: { kind: "ip", value: "127.0.0.1" } } as const;

test.each([
  { name: "an open cluster", expected: [] },
  { name: "strict mode", meshMode: "strict", expected: ["plaintext-in-strict"] },
  {
    name: "a strict service",
    meshMode: "permissive",
    resources: resource("Access", { mode: "strict" }),
    expected: ["plaintext-in-strict"],
  },
  {
    name: "a permissive service",
    meshMode: "strict",
    resources: resource("Access", { mode: "permissive" }),
    expected: [],
  },
  { name: "ordinary TLS", meshMode: "strict", resources: resource("BackendTls", {}), expected: [] },
  {
    name: "mutual TLS",
    meshMode: "strict",
    instance: { metadata: new Map([["weir-tls", "mesh"]]) },
    expected: [],
  },
  { name: "loopback from another machine", instance: LOOPBACK, expected: ["loopback-address"] },
  {
    name: "loopback from an unidentified machine",
    instance: { ...LOOPBACK, registrationId: "r@machine-0" as never },
    expected: ["loopback-address"],
  },
  { name: "loopback from this machine", instance: LOOPBACK, peer: "[::1]:4000", expected: [] },
])(
  "registering with $name produces the warnings $expected",
  ({ instance, peer = "10.0.0.7:4000", meshMode, resources, expected }) => {
    const record = aControlPlane(new FakeClock()).replica.register(
      aRegisterInput({ id: "a", address: { kind: "ip", value: "10.0.0.7" }, ...instance }),
    );
    expect(
      registrationWarnings(record, { peer, meshMode, resources }).map(({ check }) => check),
    ).toEqual(expected);
  },
);
