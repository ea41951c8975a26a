import { describe, expect, test } from "vitest";
import {
  aRolloutService,
  EQUAL_TRAFFIC,
} from "../../../../test/support/control-plane/rolled-out-service.ts";

async function aRollout(plan: object = {}) {
  const service = aRolloutService("v1", "v2");
  await service.run(1);
  await service.start("v2", plan);
  await service.run(3);
  return service;
}

describe("a step does not pass", () => {
  test.each([
    ["all traffic", {}],
    ["the new version's traffic", { v1: [100] }],
  ] as const)("a rollout does not advance after %s has stopped", async (_, rest) => {
    const service = await aRollout({
      steps: [5, 50, 100],
      stepTimeMs: 20_000,
      stepTimeoutMs: 30_000,
    });
    await service.run(4, EQUAL_TRAFFIC);
    await service.run(40, rest);
    expect(await service.status()).toMatchObject({
      state: "too-few-requests",
      step: 0,
      isStalled: true,
      detail: expect.stringContaining("traffic has stopped"),
    });
    await service.run(2, EQUAL_TRAFFIC);
    expect(await service.status()).toMatchObject({ step: 0, isStalled: false });
    await service.run(12, EQUAL_TRAFFIC);
    expect((await service.status()).step).toBe(1);
  });

  test("a pause of the replica does not count towards a step", async () => {
    const service = await aRollout({ stepTimeMs: 60_000 });
    await service.run(50, EQUAL_TRAFFIC);
    service.clock.pause(100_000);
    await service.run(6, EQUAL_TRAFFIC);
    expect((await service.status()).step).toBe(0);
    await service.run(10, EQUAL_TRAFFIC);
    expect((await service.status()).step).toBe(1);
  });

  test("a replica that stalls in every round still rolls back a failing version", async () => {
    const service = await aRollout();
    for (let round = 0; round < 10; round++) {
      service.clock.pause(4_500);
      await service.run(1, { v1: [100], v2: [100, 100] });
    }
    expect((await service.status()).state).toBe("rolled-back");
  });

  test("a rollout is not promoted if requests stop during its last step", async () => {
    const service = await aRollout({ steps: [50, 100] });
    await service.run(16, EQUAL_TRAFFIC);
    await service.run(60);
    expect(await service.status()).toMatchObject({ state: "too-few-requests", percent: 100 });
  });

  test.each([
    ["both versions", { v1: [0, 0, 0, 20], v2: [0, 0, 0, 5] }],
    ["the old version", { v1: [0, 0, 0, 20] }],
  ] as const)(
    "a rollout does not advance if %s had only long-lived connections",
    async (_, open) => {
      const service = await aRollout({ stepTimeoutMs: 30_000 });
      await service.run(40, open);
      expect(await service.status()).toMatchObject({ state: "too-few-requests", step: 0 });
      expect(service.alarms()).toEqual([
        expect.stringMatching(
          /^rollout-stalled.*long-lived connections.*weir rollout promote default.orders/,
        ),
      ]);
    },
  );
});

describe("an outage of both versions", () => {
  const PLAN = { steps: [5, 100], stepTimeMs: 60_000 };
  const USUAL = { v1: [95], v2: [5] } as const;
  const DOWN = { v1: [100, 100], v2: [100, 100] } as const;

  test.each([
    ["every request is retried at the other version", DOWN],
    ["a part of the requests fails and is retried", { v1: [97, 40], v2: [45, 18] }],
    ["callers eject the old version", { v1: [0, 0, 0, 0, 1], v2: [100, 100] }],
  ] as const)(
    "an outage of both versions is not blamed on the new version if %s",
    async (_, outage) => {
      const service = await aRollout(PLAN);
      await service.run(30, USUAL);
      // The new version's failures are reported both before and after the old version's.
      await service.run(1, { v1: [50], v2: [50, 45] });
      await service.run(90, outage);
      expect(await service.status()).toMatchObject({
        step: 0,
        detail: expect.stringContaining("both versions are failing"),
      });
      await service.run(1, { v1: [50], v2: [50, 45] });
      await service.run(40, USUAL);
      expect(await service.status()).toMatchObject({ isOver: false, step: 1 });
    },
  );

  test("a rollout continues when both versions fail, even if the new version still passes its health check", async () => {
    const service = await aRollout(PLAN);
    await service.run(30, USUAL);
    await service.runs("v2");
    await service.run(20, { v2: [100, 100] });
    await service.runs("v1", "v2");
    await service.run(70, USUAL);
    expect(await service.status()).toMatchObject({ isOver: false, step: 1 });
  });

  test("a new version that starts during an outage is not rolled back because of the outage", async () => {
    const service = aRolloutService("v1");
    await service.run(1);
    await service.start("v2", { ...PLAN, stepTimeoutMs: 100_000 });
    await service.runs();
    await service.run(110);
    await service.runs("v1");
    await service.run(60, { v1: [100] });
    await service.runs("v1", "v2");
    await service.run(30, { v1: [95, 38], v2: [5, 2] });
    expect((await service.status()).isOver).toBe(false);
  });

  test.each([
    ["has recovered", { v1: [95], v2: [5, 2] }],
    ["is still degraded", { v1: [100, 20], v2: [25, 25] }],
  ] as const)(
    "a new version that keeps failing after an outage of both versions is rolled back (the old version %s)",
    async (_, after) => {
      const service = await aRollout(PLAN);
      await service.run(10, USUAL);
      await service.run(30, DOWN);
      await service.run(30, after);
      expect((await service.status()).state).toBe("rolled-back");
    },
  );
});

describe("the status names a retired version", () => {
  test.each([
    ["abort", { v1: [75], v2: [25] }, 25, "version=v2 is retired but still receives traffic"],
    [
      "abort",
      { v1: [75], v2: [0, 0, 0, 3] },
      0,
      "version=v2 is retired but still has open connections",
    ],
    ["promote", EQUAL_TRAFFIC, 100, "version=v1 is retired but still receives traffic"],
  ] as const)(
    "after a rollout's %s command, the status reports the retired version until its traffic %j stops",
    async (action, traffic, servedPercent, text) => {
      const service = await aRollout();
      await service.run(5, EQUAL_TRAFFIC);
      const { detail, percent } = await service.change(action);
      await service.run(2, EQUAL_TRAFFIC);
      expect((await service.status()).detail).toBe(detail);
      await service.run(10, traffic);
      expect(await service.status()).toMatchObject({
        servedPercent,
        detail: expect.stringContaining(text),
      });
      await service.run(20);
      expect(await service.status()).toMatchObject({ servedPercent: percent, detail });
    },
  );

  test("the status reports a retired version that still gets traffic during the next rollout because no other version runs", async () => {
    const service = await aRollout();
    await service.change("abort");
    await service.start("v3");
    await service.runs("v2");
    expect((await service.status()).detail).toMatch(
      /version=v2 is retired but still receives.*because/,
    );
  });
});
