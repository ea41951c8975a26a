import { expect, test } from "vitest";
import {
  aRolloutService,
  EQUAL_TRAFFIC,
} from "../../../../test/support/control-plane/rolled-out-service.ts";

async function aService(...instances: string[]) {
  const service = aRolloutService(...instances);
  await service.run(1);
  return service;
}

test("starting a release again changes nothing while it runs, or after its promotion", async () => {
  const service = await aService("v1", "v2");
  await service.start("v2");
  await service.run(15, EQUAL_TRAFFIC);
  const running = service.spec();
  expect(await service.start("v2")).toMatchObject({
    percent: 10,
    exceptions: [expect.stringMatching(/has begun already, so nothing was changed$/)],
  });
  expect(service.spec()).toEqual(running);
  await service.change("promote");
  expect(await service.start("v2")).toMatchObject({ state: "promoted", servedPercent: 100 });
  expect(service.retired()).toEqual([{ version: "v1" }]);
});

test("a label whose promoted instances have gone gets a new rollout", async () => {
  const service = await aService("stable", "canary");
  await service.start("canary");
  await service.change("promote");
  await service.runs("stable");
  expect(await service.start("canary")).toMatchObject({ percent: 1, isOver: false });
});

test.each([
  ["before", []],
  ["after", ["v1"]],
])(
  "a first release that starts %s its deploy is adopted once it has stayed healthy",
  async (_, instances) => {
    const service = await aService(...instances);
    expect(await service.start("v1")).toMatchObject({ percent: 100, isOver: false });
    await service.runs("v1");
    expect(await service.status()).toMatchObject({ state: "observing", isStalled: false });
    await service.run(10);
    expect(await service.status()).toMatchObject({ state: "adopted", servedPercent: 100 });
  },
);

test("a first release warns of a mistyped name, and ends if no instance comes", async () => {
  const service = await aService();
  const { exceptions } = await service.start("v1", { stepTimeoutMs: 30_000 });
  expect(exceptions).toEqual([expect.stringContaining("check the name")]);
  await service.run(32);
  expect((await service.status()).state).toBe("rolled-back");
});

test("a first release that fails most requests is not adopted, and its repair is compared with it", async () => {
  const service = await aService("v1");
  await service.start("v1");
  await service.run(5, { v1: [20, 15] });
  expect(await service.status()).toMatchObject({ state: "rolled-back", servedPercent: 100 });
  expect(await service.start("v2")).toMatchObject({ percent: 1 });
});

test("a first release with a short step time waits for the first reports of its requests", async () => {
  const service = await aService("v1");
  await service.start("v1", { stepTimeMs: 1_000 });
  await service.run(3);
  await service.run(2, { v1: [20, 15] });
  expect((await service.status()).state).toBe("rolled-back");
});

test("a first release that fails some requests stalls, and says why", async () => {
  const service = await aService("v1");
  await service.start("v1", { stepTimeoutMs: 30_000 });
  await service.run(40, { v1: [20, 2] });
  expect(await service.status()).toMatchObject({
    isOver: false,
    isStalled: true,
    detail: expect.stringContaining("over 3 % of the new version's requests have failed"),
  });
});

test.each([
  [1, "promoted"],
  [12, "adopted"],
])(
  "after %i withdrawn releases, the job of the serving version changes nothing, and finds it %s",
  async (count, state) => {
    const service = await aService("v1", "v2");
    await service.start("v2");
    await service.change("promote");
    await service.runs("v2");
    for (let n = 3; n < 3 + count; n++) {
      await service.start(`v${n}`);
      await service.change("abort");
    }
    const latest = service.spec();
    const live = { to: "version=v2", state, servedPercent: 100 };
    expect(await service.start("v2")).toMatchObject(live);
    expect(await service.status("v2")).toMatchObject(live);
    expect(service.spec()).toEqual(latest);
  },
);

test("a version that was deployed without a release is not reported as adopted", async () => {
  const service = await aService("v1", "v2");
  await service.start("v2");
  await service.change("promote");
  await service.runs("v2", "v3");
  await expect(service.status("v3")).rejects.toThrow("not to version=v3");
});

test("a release that began as the first one returns to its first step when an old version appears", async () => {
  const service = await aService();
  await service.start("v2");
  await service.runs("v1", "v2");
  expect(await service.status()).toMatchObject({ percent: 1, isOver: false });
});

test.each([
  [0, { state: "adopted" }],
  [2, { state: "adopted" }],
  [10, { isOver: false, isStalled: true }],
  [80, { isOver: false, isStalled: true }],
])(
  "a version that replaces a dead one, and fails %i %% of its requests, ends as %j",
  async (failed, end) => {
    const service = await aService("v1", "v2");
    service.sick = ["v1"];
    await service.run(1);
    await service.start("v2", { stepTimeoutMs: 60_000 });
    await service.run(130, { v2: [100, failed] });
    expect(await service.status()).toMatchObject(end);
  },
);

test("the status of a named release stays its own after later releases", async () => {
  const service = await aService("v1", "v2", "v3", "v4");
  await service.start("v2");
  await service.change("abort");
  await service.start("v3");
  await service.change("promote");
  await service.start("v4");
  expect(await service.status("v2")).toMatchObject({
    to: "version=v2",
    state: "aborted",
    servedPercent: 0,
  });
  expect(await service.status("v3")).toMatchObject({ state: "promoted", servedPercent: 99 });
  expect(await service.status("v1")).toMatchObject({ state: "replaced", servedPercent: 0 });
  await expect(service.status("v9")).rejects.toThrow("is to version=v4, not to version=v9");
});

test("the default steps grow until a quiet service's requests can decide", async () => {
  const service = await aService("v1", "v2");
  await service.start("v2", { stepTimeMs: 60_000 });
  await service.run(130, { v1: [1] });
  expect(await service.status()).toMatchObject({ percent: 50, exceptions: [] });
  await service.run(700, { v2: [1] });
  expect(await service.status()).toMatchObject({
    state: "too-few-requests",
    percent: 50,
    isStalled: false,
  });
});

test("without traffic, the start names the choices, and the share stays small", async () => {
  const service = await aService("v1", "v2");
  const { exceptions } = await service.start("v2", { stepTimeoutMs: 30_000 });
  expect(exceptions).toEqual([expect.stringMatching(/too few to judge.*test requests.*promote/)]);
  await service.run(40);
  expect(await service.status()).toMatchObject({ percent: 1, isStalled: true });
});

test.each([
  ["is unhealthy", ["v1", "v2"]],
  ["has gone", ["v2"]],
])("a repair replaces a failing release whose old version %s", async (_, left) => {
  const service = await aService("v1", "v2");
  await service.start("v2", { stepTimeoutMs: 60_000 });
  service.sick = ["v1"];
  await service.runs(...left);
  await service.run(10, { v2: [20] });
  await expect(service.start("v3")).rejects.toThrow("is under way");
  await service.run(10, { v2: [20, 20] });
  await service.start("v3", { stepTimeoutMs: 60_000 });
  await service.runs(...left, "v3");
  await service.run(130, { v3: [20] });
  expect(await service.status("v3")).toMatchObject({ state: "adopted", servedPercent: 100 });
  expect(await service.status("v2")).toMatchObject({ state: "replaced", servedPercent: 0 });
});

test("a version that never becomes healthy is rolled back although the old one keeps restarting", async () => {
  const service = await aService("v1");
  await service.start("v2", { stepTimeoutMs: 30_000 });
  for (let i = 0; i < 5; i++) {
    await service.runs();
    await service.runs("v1");
    await service.run(5);
  }
  expect((await service.status()).state).toBe("rolled-back");
});
