import { expect, test } from "vitest";
import { FakeControlPlaneApi } from "../../test/support/cli/fake-control-plane-api.ts";
import { MeshError, type MeshErrorCode } from "../shared/core/mesh-error.ts";
import { withFailover } from "./failover.ts";

const LEASE = { namespace: "default", service: "orders", instanceId: "a", registrationId: "" };

function twoReplicas() {
  const [one, two] = [new FakeControlPlaneApi(), new FakeControlPlaneApi()];
  return { one, two, api: withFailover([one, two]) };
}

test("failover sends calls to the first replica that responds, and keeps using it", async () => {
  const { one, two, api } = twoReplicas();
  one.failure = new MeshError("TIMEOUT", "frozen");
  await api.admin.evict({ lease: LEASE });
  (await api.admin.listTraffic({ namespace: "shop" })).services;
  expect(one.calls).toEqual(["probe"]);
  expect(two.calls).toEqual(["probe", "evict a", "traffic shop"]);
  api.close();
  expect([one.isClosed, two.isClosed]).toEqual([true, true]);
});

test("a read fails over when its replica dies between two calls", async () => {
  const { one, two, api } = twoReplicas();
  (await api.admin.listAgents({})).agents;
  one.failure = new MeshError("UNREACHABLE", "gone");
  (await api.admin.listAgents({})).agents;
  expect(two.calls).toEqual(["probe", "listAgents"]);
});

test("listCallers is treated as a read, and fails over", async () => {
  const { one, api } = twoReplicas();
  one.admin.listCallers = () => Promise.reject(new MeshError("TIMEOUT", "frozen"));
  const listed = await api.admin.listCallers({ namespace: "", service: "" });
  expect(listed.services).toEqual([]);
});

test.each<[MeshErrorCode, boolean]>([
  ["TIMEOUT", false],
  ["UNREACHABLE", false],
  ["INSTANCE_NOT_FOUND", false],
  ["DRAINING", true],
  ["NOT_SYNCED", true],
])(
  "whether a write that fails with %s is retried on another replica: %s",
  async (code, isRepeated) => {
    const { one, two, api } = twoReplicas();
    one.admin.evict = () => Promise.reject(new MeshError(code, "no"));
    const outcome = await api.admin.evict({ lease: LEASE }).catch((error: MeshError) => error.code);
    expect(outcome).toEqual(isRepeated ? { registrationId: "r1" } : code);
    expect(two.calls.includes("evict a")).toBe(isRepeated);
  },
);

test("when all replicas fail, the error lists each replica's failure", async () => {
  const { one, two, api } = twoReplicas();
  one.failure = new MeshError("UNREACHABLE", "one is away; start it");
  two.failure = new MeshError("UNREACHABLE", "two is away; start it");
  await expect(api.admin.getStatus({})).rejects.toMatchObject({
    code: "UNREACHABLE",
    message: "one is away; two is away; start it",
  });
});
