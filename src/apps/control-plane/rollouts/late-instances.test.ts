import { expect, test } from "vitest";
import {
  aRolloutService,
  EQUAL_TRAFFIC,
} from "../../../../test/support/control-plane/rolled-out-service.ts";

const PLAN = { steps: [50, 100], stepTimeoutMs: 60_000 };

const PROMOTED = { state: "promoted", isOver: true };
const VERIFYING = { state: "verifying", isOver: false };
const FAILING = { state: "failing", isOver: true };

/** Returns a service whose version `v2` has been promoted, and has served `perSecond` requests a second since then. */
async function aPromotedService(perSecond = 100, failed = 0) {
  const service = aRolloutService("v1", "v2");
  await service.run(1);
  await service.start("v2", PLAN);
  await service.change("promote");
  await service.runs("v2");
  await service.run(10, { v2: [perSecond, failed] });
  return service;
}

test("a re-run that deploys nothing changes nothing, and finds its release promoted", async () => {
  const service = await aPromotedService(0);
  const stored = service.spec();
  expect(await service.start("v2")).toMatchObject({ ...PROMOTED, deployWaitMs: 15_000 });
  await service.run(200);
  expect(await service.status("v2")).toMatchObject(PROMOTED);
  expect(service.spec()).toEqual(stored);
});

test.each([
  ["beside the judged instance", ["v2", "v2-b"]],
  ["in place of the judged instance", ["v2-b"]],
])("a broken build under a promoted label fails %s", async (_, instances) => {
  const service = await aPromotedService();
  await service.runs(...instances);
  expect(await service.status("v2")).toMatchObject(VERIFYING);
  await service.run(2, { "v2-b": [5, 5] });
  // Callers eject the instance, so no further request reaches it.
  await service.run(300);
  const detail = expect.stringContaining("the instance v2-b started after the verdict");
  expect(await service.status("v2")).toMatchObject({ ...FAILING, detail });
  expect(await service.start("v2")).toMatchObject(FAILING);
  await service.runs("v2");
  await service.run(20, { v2: [100] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test.each([
  ["a further machine", ["v2", "v2-b"], "v2-b", 0],
  ["a replacement", ["v2-b"], "v2-b", 0],
  ["a replacement with the usual errors", ["v2-b"], "v2-b", 8],
])("%s passes without a change of the rollout", async (_, instances, id, failed) => {
  const service = await aPromotedService(100, failed);
  const stored = service.spec();
  await service.runs(...instances);
  await service.run(3, { [id]: [100, failed] });
  expect(await service.status("v2")).toMatchObject(VERIFYING);
  await service.run(30, { [id]: [100, failed] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
  expect(service.spec()).toEqual(stored);
});

test("a restarted instance is not blamed for the requests that its restart has failed", async () => {
  const service = await aPromotedService();
  await service.runs();
  service.versions = ["v2"];
  await service.run(1);
  await service.run(2, { v2: [20, 20] });
  await service.run(15, { v2: [100] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test("a build with more errors than the judged one fails, and a slow one never passes", async () => {
  const service = await aPromotedService();
  await service.runs("v2", "v2-b");
  await service.run(10, { v2: [100], "v2-b": [100, 15] });
  expect(await service.status("v2")).toMatchObject(FAILING);
  await service.runs("v2", "v2-c");
  await service.run(125, { v2: [100], "v2-c": [100, 0, 200] });
  expect(await service.status("v2")).toMatchObject({ ...VERIFYING, isStalled: true });
  await service.run(5, { v2: [100], "v2-c": [100] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test("an instance that never becomes healthy fails after the step's timeout", async () => {
  const service = await aPromotedService();
  service.sick = ["v2-b"];
  await service.runs("v2", "v2-b");
  await service.run(50, { v2: [100] });
  expect(await service.status("v2")).toMatchObject(VERIFYING);
  await service.run(10, { v2: [100] });
  expect(await service.status("v2")).toMatchObject(FAILING);
});

test("an instance that ends right after its start fails", async () => {
  const service = await aPromotedService();
  await service.runs("v2", "v2-b");
  await service.runs("v2");
  expect(await service.status("v2")).toMatchObject(FAILING);
});

test("an application that is replaced behind its agent is judged", async () => {
  const service = await aPromotedService();
  service.sick = ["v2"];
  await service.run(2);
  service.sick = [];
  await service.run(2);
  expect(await service.status("v2")).toMatchObject(VERIFYING);
  await service.run(10, { v2: [100, 20] });
  expect(await service.status("v2")).toMatchObject(FAILING);
});

test("a version that fails most requests is not reported as promoted, even without a visible restart", async () => {
  const service = await aPromotedService();
  await service.run(12, { v2: [100, 100] });
  expect(await service.status("v2")).toMatchObject(FAILING);
  await service.run(15, { v2: [100] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test("without requests, a new instance stalls until an operator accepts it, and raises no alarm", async () => {
  const service = await aPromotedService(0);
  await service.runs("v2-b");
  await service.run(60);
  expect(await service.status("v2")).toMatchObject({ ...VERIFYING, isStalled: true });
  expect(service.alarms()).toEqual([]);
  await service.change("promote");
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test.each([
  [0, PROMOTED],
  [20, VERIFYING],
])(
  "a redeploy without requests stays stalled until it is tested (%i of 100 requests fail)",
  async (failed, end) => {
    const service = await aPromotedService(0);
    await service.runs("v2-b");
    await service.run(200);
    expect(await service.start("v2")).toMatchObject({ ...VERIFYING, isStalled: true });
    expect(service.alarms()).toEqual([]);
    await service.run(3, { "v2-b": [100, failed] });
    expect(await service.status("v2")).toMatchObject(end);
  },
);

test("an idle instance beside a judged one does not hold up later jobs, and is not called promoted", async () => {
  const service = await aPromotedService(0);
  await service.runs("v2", "v2-b");
  await service.run(180);
  expect(await service.status("v2")).toMatchObject({ state: "adopted", isOver: true });
  await service.run(3, { "v2-b": [100] });
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});

test.each([
  [{}, { state: "adopted", isOver: true }],
  [{ "v1-b": [2, 2] as const }, FAILING],
])("a new instance of an adopted release with the traffic %j ends as %j", async (traffic, end) => {
  const service = aRolloutService("v1");
  await service.apply("Policy", { rollout: { label: "version", stepTime: "10s" } });
  await service.run(15);
  await service.runs("v1-b");
  expect(await service.status("v1")).toMatchObject(VERIFYING);
  await service.run(10, traffic);
  expect(await service.status("v1")).toMatchObject(end);
});

test("a broken build fails under the serving label after a later release was rolled back", async () => {
  const service = await aPromotedService();
  await service.runs("v2", "v2-b");
  await service.run(2, { "v2-b": [5, 5] });
  await service.start("v3");
  await service.change("abort");
  expect(await service.status("v2")).toMatchObject(FAILING);
});

test("the instances that take part in a rollout need no second verdict", async () => {
  const service = aRolloutService("v1");
  await service.run(1);
  await service.start("v2", PLAN);
  await service.runs("v1", "v2");
  while (!(await service.status()).isOver) await service.run(1, EQUAL_TRAFFIC);
  expect(await service.status("v2")).toMatchObject(PROMOTED);
});
