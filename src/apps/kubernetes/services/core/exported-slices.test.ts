import { expect, test } from "vitest";
import { anEndpoint } from "../../../../../test/support/client/endpoint-updates.ts";
import { aService } from "../../../../../test/support/kubernetes/service-objects.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { Port } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import { createdService, matchesExportPattern, portsForCreatedService } from "./created-service.ts";
import { exportedSlices, nonKubernetesEndpoints, serializeSlice } from "./exported-slices.ts";
import { whyInUse } from "./exported-use.ts";
import { type KubernetesPort, toCachedKubeService, toCachedSlice } from "./objects.ts";

const KEY = "default/billing" as ServiceKey;
const HOSTS = new Map([["vm.test", ["192.0.2.7", "2001:db8::7"]]]);

const http = (port: number, name = "http"): Port => ({ name, port, protocol: "http1" });

function at(value: string, more: Partial<Endpoint> = {}): Endpoint {
  const kind = value.endsWith(".test") ? "hostname" : "ip";
  return { ...anEndpoint("a"), address: { kind, value }, ports: [http(8080)], ...more };
}

function exported(endpoints: Endpoint[], ports: KubernetesPort[] = [{ name: "http", port: 80 }]) {
  const service = toCachedKubeService(aService("billing", {}, { ports }));
  const { slices, problems } = exportedSlices(KEY, service, endpoints, (host) => HOSTS.get(host));
  const texts = [...slices.values()].map(({ addressType, ports, endpoints }) => {
    const listed = endpoints?.map(({ addresses, conditions: is }) => {
      const otherwise = is?.terminating ? "!" : "?";
      return `${addresses}${is?.ready ? "" : otherwise}`;
    });
    return `${addressType} ${ports?.map(({ name, port }) => `${name}:${port}`)} ${listed}`;
  });
  return { slices, problems, texts: texts.sort() };
}

test("exported instances are grouped into EndpointSlices by address type and port numbers", () => {
  const endpoints = [at("192.0.2.1"), at("192.0.2.2", { ports: [http(9000)] }), at("vm.test")];
  expect(exported(endpoints).texts).toEqual([
    "IPv4 http:8080 192.0.2.1,192.0.2.7",
    "IPv4 http:9000 192.0.2.2",
    "IPv6 http:8080 2001:db8::7",
  ]);
});

test("an exported endpoint is ready only if agents would send traffic to its instance", () => {
  const [draining, backup] = [
    at("192.0.2.3", { state: "draining" }),
    at("192.0.2.4", { priority: 1 }),
  ];
  const others = [at("192.0.2.1", { state: "suspect" }), at("192.0.2.2", { state: "unhealthy" })];
  const twin = at("192.0.2.1", { state: "draining" });
  expect(exported([...others, draining, backup, twin]).texts).toEqual([
    "IPv4 http:8080 192.0.2.1,192.0.2.2?,192.0.2.3!,192.0.2.4?",
  ]);
  expect(exported([draining, backup]).texts).toEqual(["IPv4 http:8080 192.0.2.3!,192.0.2.4"]);
  expect(exported([{ ...draining, isInMaintenance: true }]).texts).toEqual([
    "IPv4 http:8080 192.0.2.3?",
  ]);
});

test.each<[KubernetesPort[], Port[], string]>([
  [[{ name: "web" }], [http(1)], "web:1"],
  [[{}], [http(1), http(2, "admin")], ":1"],
  [[{ name: "admin" }], [http(1), http(2, "admin")], "admin:2"],
  [[{ name: "http" }, { name: "admin" }, { name: "dns", protocol: "UDP" }], [http(1)], "http:1"],
])("Service ports %j and instance ports %j are exported as %s", (ofService, ports, expected) => {
  expect(exported([at("192.0.2.1", { ports })], ofService).texts).toEqual([
    `IPv4 ${expected} 192.0.2.1`,
  ]);
});

test("the export skips and reports instances that Kubernetes cannot use, and keeps the others", () => {
  const { texts, problems } = exported([
    ...["192.0.2.1", "127.0.0.1", "::1", "fe80::1", "gone.test"].map((value) => at(value)),
    at("", { address: { kind: "unix", value: "/run/billing.sock" } }),
    at("192.0.2.2", { ports: [http(1, "a"), http(2, "b")] }),
  ]);
  expect(texts).toEqual(["IPv4 http:8080 192.0.2.1"]);
  expect(problems.join()).toMatch(/loopback.*resolve gone\.test.*unix socket.*: a, b$/);
});

test("exported slices have at most 100 endpoints, and removing an endpoint changes only one slice", () => {
  const all = Array.from({ length: 1_000 }, (_, i) => at(`2001:db8::${i + 1}`));
  const contents = (some: Endpoint[]) =>
    [...exported(some).slices].map(([name, slice]) => name + serializeSlice(slice));
  const sizes = [...exported(all).slices.values()].map(({ endpoints }) => endpoints?.length ?? 0);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(100);
  expect(sizes.reduce((sum, size) => sum + size)).toBe(1_000);
  const before = contents(all);
  expect(contents(all.toReversed())).toEqual(before);
  expect(contents(all.slice(1)).filter((one) => !before.includes(one))).toHaveLength(1);
});

test("instances that come from this Kubernetes cluster are not exported back to the cluster", () => {
  const marked = (key: string, value: string) =>
    at("192.0.2.1", { metadata: new Map([[key, value]]) });
  const foreign = marked("kubernetes.cluster", "west");
  const all = [marked("kubernetes.pod", "p1"), marked("kubernetes.cluster", "east"), foreign];
  expect(nonKubernetesEndpoints(all, "east")).toEqual([foreign]);
});

test("a Service that the controller creates exposes its first HTTP port as port 80", () => {
  const db: Port = { name: "db", port: 5432, protocol: "tcp" };
  const textOf = (ports: readonly KubernetesPort[] = []) =>
    ports.map(({ name, port, appProtocol }) => `${name}:${port} ${appProtocol}`);
  const first = portsForCreatedService([], [at("192.0.2.1")]);
  expect(textOf(createdService(KEY, first).spec?.ports)).toEqual(["http:80 http"]);
  const later = [at("192.0.2.2", { ports: [db, http(1)] })];
  expect(textOf(portsForCreatedService(first, later))).toEqual(["http:80 http", "db:5432 tcp"]);
  expect(textOf(portsForCreatedService([], later))).toEqual(["db:5432 tcp", "http:1 http"]);
});

test("an export pattern matches one service or a whole namespace", () => {
  const patterns = ["default/billing", "default/*", "shop/*", "default/bill"];
  expect(patterns.map((one) => matchesExportPattern([one], KEY))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test("maintenance of a drained instance waits until no slice offers it as a last resort", () => {
  const drained = at("192.0.2.3", { state: "draining" });
  const inMaintenance = { ...drained, isInMaintenance: true };
  const slicesOf = (one: Endpoint) =>
    [...exported([at("192.0.2.1"), one]).slices.values()].map(toCachedSlice);
  const why = (now: Endpoint, written: Endpoint) =>
    whyInUse(now, { written: slicesOf(written), expected: slicesOf(now), foreign: [] }, true);
  expect(why(drained, drained)).toBeUndefined();
  expect(why(inMaintenance, drained)).toContain("as a last resort");
  expect(why(inMaintenance, inMaintenance)).toBeUndefined();
});
