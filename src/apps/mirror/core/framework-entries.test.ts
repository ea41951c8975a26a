import { assert, expect, test } from "vitest";
import { RECORDED_ENTRIES } from "../../../../test/support/third-party/recorded-entries.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { Instance } from "../../../shared/core/instance.ts";
import { ENTRY_FORMATS } from "./entry-formats.ts";
import { entriesToExport, instancesToImport, type MirroredService } from "./mirrored-service.ts";

type Framework = keyof typeof RECORDED_ENTRIES;

function folderOf(name: Framework, registry: string): MirroredService {
  return {
    namespace: "default",
    service: "orders",
    path: `/services/${name}`,
    registry,
    mark: "weir:",
    format: ENTRY_FORMATS[name],
  };
}

function imported(name: Framework, ...values: string[]): Instance[] {
  const entries = new Map(values.map((value, i) => [`${i}`, value]));
  return [...instancesToImport(folderOf(name, "source"), [], entries).values()];
}

/** Imports an entry, and exports the instance to another registry that has the given entries. */
function copied(
  name: Framework,
  value: string,
  entries = new Map<string, string>(),
): string | undefined {
  const [instance] = imported(name, value);
  assert(instance !== undefined);
  const endpoint: Endpoint = { ...instance, state: "healthy", hash: 0n, operatorRevision: 0 };
  return [...entriesToExport(folderOf(name, "target"), [endpoint], entries).values()][0];
}

function without(keys: readonly string[], value = "null"): unknown {
  return JSON.parse(value, (key, one) => (keys.includes(key) || one === null ? undefined : one));
}

const { spring, dubbo, kratos } = RECORDED_ENTRIES;

test.each([
  { name: "spring", protocol: "http1", weight: 200, team: "red" },
  { name: "dubbo", protocol: "http2", weight: 200, team: "red" },
  { name: "kratos", protocol: "grpc", weight: 200, team: "red" },
  { name: "go-zero", protocol: "grpc", weight: 100, team: undefined },
] as const)("the mirror reads what $name wrote", ({ name, protocol, weight, team }) => {
  const { value, port } = RECORDED_ENTRIES[name];
  const [instance] = imported(name, value);
  expect(instance).toMatchObject({
    address: { value: "127.0.0.1" },
    ports: [{ port, protocol }],
    weight,
  });
  expect(instance?.metadata.get("team")).toBe(team);
});

test.each([
  { name: "spring", ownKeys: ["id", "registrationTimeUTC"] },
  { name: "dubbo", ownKeys: ["id", "registrationTimeUTC", "uriSpec"] },
  { name: "kratos", ownKeys: ["id"] },
] as const)("the mirror writes what $name wrote, except for $ownKeys", ({ name, ownKeys }) => {
  const { value } = RECORDED_ENTRIES[name];
  expect(without(ownKeys, copied(name, value))).toEqual(without(ownKeys, value));
});

test("the mirror writes exactly what go-zero wrote", () => {
  const { value } = RECORDED_ENTRIES["go-zero"];
  expect(copied("go-zero", value)).toBe(value);
});

test.each([
  ["spring", spring.value, '"sslPort":null', `"sslPort":${spring.port}`, "https"],
  ["kratos", kratos.value, "grpc://", "grpcs://", "grpcs"],
] as const)(
  "a TLS port of %s carries over in both directions",
  (name, value, plain, secure, portName) => {
    const entry = value.replace(plain, secure);
    expect(imported(name, entry)).toMatchObject([{ ports: [{ name: portName }] }]);
    expect(copied(name, entry)).toContain(secure);
  },
);

test("a Spring instance that is out of service is neither imported nor listed a second time", () => {
  const out = spring.value.replace('"UP"', '"OUT_OF_SERVICE"');
  expect(imported("spring", out)).toEqual([]);
  expect(copied("spring", spring.value, new Map([["own", out]]))).toBeUndefined();
});

test("weights beyond Weir's limit keep their ratio", () => {
  const values = [400, 200].map((weight, i) =>
    spring.value.replace("127.0.0.1", `127.0.1.${i}`).replace('"2"', `"${weight}"`),
  );
  expect(imported("spring", ...values).map(({ weight }) => weight)).toEqual([10_000, 5_000]);
});

test.each([
  ['"dubbo.endpoints":"[', '"dubbo.endpoints":"'],
  ['url-params":"{', 'url-params":"'],
  ['"team"', '"timeout"'],
])("an instance is not written for Dubbo if %s becomes %s", (valid, invalid) => {
  expect(copied("dubbo", dubbo.value.replace(valid, invalid))).toBeUndefined();
});
