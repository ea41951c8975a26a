import { expect, test } from "vitest";
import { aControlPlane } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { readAccessSpec } from "../../../identity/core/access-rules.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { memoryStore } from "../resources/io/local-store.ts";
import type { SubmittedResource } from "../resources/resource-service.ts";
import { Resources } from "../resources/resources.ts";
import { serviceAccess } from "./feature.ts";

const CHANGE = { isValidateOnly: false, requestId: "", changedBy: "ann" };
const GET = { service: "shop.Orders", method: "Get" };

function resource(kind: string, name: string, spec: object, namespace = "shop"): SubmittedResource {
  return { kind, namespace, name, spec: JSON.stringify(spec), etag: "", source: "" };
}

const access = (spec: object): SubmittedResource => resource("Access", "orders", spec);
const withRule = (rule: object) => access({ allow: [{ callers: ["web"], ...rule }] });
const mesh = (value: string) => resource("MeshAccess", "mesh", { default: value }, "default");
const ISOLATED = resource("NamespaceAccess", "shop", {});

test.each<[string, SubmittedResource[], object]>([
  ["a default of deny", [mesh("deny")], { audit: false, allow: [] }],
  ["a default of audit", [mesh("audit")], { audit: true, allow: [] }],
  [
    "a default beside a mode",
    [mesh("deny"), access({ mode: "strict" })],
    { mode: "strict", audit: false, allow: [] },
  ],
  ["a default in an isolated namespace", [mesh("deny"), ISOLATED], { allow: [] }],
  [
    "rules beside a default of audit",
    [mesh("audit"), withRule({})],
    { allow: [{ callers: ["web"] }] },
  ],
  [
    "gRPC methods",
    [withRule({ grpc: [GET, { service: "shop.Carts" }] })],
    {
      allow: [
        { callers: ["web"], methods: ["POST"], paths: ["/shop.Orders/Get", "/shop.Carts/*"] },
      ],
    },
  ],
  [
    "a gRPC method in an isolated namespace",
    [withRule({ grpc: GET }), ISOLATED],
    {
      allow: [
        { callers: ["web"], anonymous: false, methods: ["POST"], paths: ["/shop.Orders/Get"] },
      ],
    },
  ],
])("agents receive %s as an Access that every release enforces", async (_, wanted, expected) => {
  const { resources, discovery } = aControlPlane(new FakeClock());
  await resources.apply(wanted, CHANGE);
  const delivered = discovery.resourcesOf(serviceKey("shop", "orders"));
  const json = delivered?.find(({ kind }) => kind === "Access")?.spec ?? "";
  expect(readAccessSpec(json)).toEqual(expected);
});

test.each<[SubmittedResource, string]>([
  [mesh("audit"), "lacks mesh-access"],
  [withRule({ grpc: GET }), "lacks access-grpc"],
  [withRule({ grpc: GET, paths: ["/a"] }), "has grpc beside methods or paths"],
  [withRule({ grpc: [] }), "is empty"],
  [withRule({ grpc: { ...GET, method: "*" } }), "must be a name like"],
  [withRule({ grpc: "shop.Orders/Get" }), "must be { service: NAME, method: NAME }"],
  [{ ...mesh("deny"), namespace: "shop" }, "write name: mesh and namespace: default"],
  [mesh("allow"), "deny"],
])("a cluster with an older replica rejects %j", async (wanted, reason) => {
  const resources = new Resources({
    store: memoryStore(new FakeClock()),
    kinds: serviceAccess.kinds,
    waitingFor: (capability) => (capability === "resources" ? undefined : `lacks ${capability}`),
  });
  await resources.apply([withRule({})], CHANGE);
  await expect(resources.apply([wanted], CHANGE)).rejects.toThrow(reason);
});
