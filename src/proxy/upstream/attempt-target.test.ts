import { expect, test } from "vitest";
import { anInstance } from "../../../test/support/registry/builders.ts";
import { isSameConnectionTarget } from "../../routing/core/same-place.ts";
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

const IMPORTED = serviceKey("default", "orders--us");
const US = { name: "us", trustDomain: "weir", roots: "", revoked: [] };
const RECORDS = [
  { kind: "Import", spec: '{"region":"us","service":"default/orders"}', revision: 0 },
  { kind: "BackendTls", spec: "{}", revision: 1 },
];
const unmarked = (id: string): Endpoint => ({
  ...anInstance({ id }),
  state: "healthy",
  hash: 0n,
  operatorRevision: 0,
});

test("an import is dialled with mutual TLS, and only at its region's relay if there is one", () => {
  const transport = new Transport(IMPORTED);
  const targetOf = (id: string) =>
    attemptTargetOf(IMPORTED, unmarked(id), undefined, "http", transport) ?? expect.unreachable();
  transport.update("permissive", RECORDS);
  transport.updateImport([US], RECORDS, () => []);
  expect(targetOf("a").tls).toEqual({
    kind: "mesh",
    service: "default/orders",
    region: "us",
    isTcp: false,
  });
  transport.updateImport([{ ...US, relay: "relay.test:15443" }], RECORDS, () => []);
  expect(targetOf("a")).toMatchObject({ address: { value: "relay.test" }, port: 15443 });
  expect(["a", "b"].map((id) => isSameConnectionTarget(targetOf("a"), targetOf(id)))).toEqual([
    true,
    false,
  ]);
});

test("an imported endpoint is refused without its region's trust, and after the import has ended", () => {
  const [transport, endpoint] = [new Transport(IMPORTED), unmarked("a")];
  transport.updateImport([], RECORDS, () => [endpoint]);
  expect(transport.whyImportRefused(endpoint)).toContain("no root certificate");
  transport.updateImport([US], RECORDS, () => [endpoint]);
  expect(transport.whyImportRefused(endpoint)).toBeUndefined();
  transport.updateImport([US], [], () => [endpoint]);
  expect(transport.whyImportRefused(endpoint)).toContain("no longer imported");
});
