import { expect, test } from "vitest";
import { aRolloutService } from "../../../../test/support/control-plane/rolled-out-service.ts";

type Service = ReturnType<typeof aRolloutService>;

const podsOf = (version: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => (i === 0 ? version : `${version}-${i}`));

/** Starts the rolling update of nine pods with one surge pod. */
async function anUpdate(settings = {}): Promise<Service> {
  const service = aRolloutService(...podsOf("v1", 9));
  service.isDeployment = true;
  await service.apply("Policy", { rollout: { label: "version", stepTime: "10s", ...settings } });
  await service.run(15);
  await service.runs(...podsOf("v1", 9), "v2");
  return service;
}

const replace = (service: Service, count: number): Promise<void> =>
  service.runs(...podsOf("v1", 9 - count), ...podsOf("v2", count));

test("a surge pod gets at most one pod's load in every step", async () => {
  const service = await anUpdate();
  const shares = new Set<number | undefined>();
  for (let second = 0; second < 60; second++) {
    await service.run(1, { v1: [900], v2: [100] });
    shares.add(service.spec()?.percent);
  }
  expect([...shares]).toEqual([1, 10]);
  expect(service.spec()).toMatchObject({ state: "observing", step: 3 });
  await replace(service, 9);
  await service.run(5, { v2: [100] });
  expect(service.spec()?.state).toBe("promoted");
});

test("a broken surge pod is rolled back", async () => {
  const service = await anUpdate({ steps: [50, 100] });
  await service.run(10, { v1: [900], v2: [100, 20] });
  expect(service.spec()?.state).toBe("rolled-back");
});

test("an almost idle surge pod gets the step's share, until the traffic grows", async () => {
  const service = await anUpdate({ steps: [50, 100] });
  for (let i = 0; i < 10; i++) {
    await service.run(1, { v1: [1] });
    await service.run(1);
  }
  expect(service.spec()?.percent).toBe(50);
  await service.run(2, { v1: [20], v2: [20] });
  expect(service.spec()?.percent).toBe(10);
});

test("a promotion by hand follows the pods for as long as Kubernetes replaces them", async () => {
  const service = await anUpdate({ stepTimeout: "30s" });
  expect(await service.change("promote")).toMatchObject({ step: 3, percent: 10, isOver: false });
  for (const count of [3, 6]) {
    await service.run(20, { v2: [20, 5] });
    await replace(service, count);
  }
  expect(await service.status()).toMatchObject({ percent: 66, isOver: false, isStalled: false });
  await replace(service, 9);
  expect(service.spec()).toMatchObject({ state: "promoted", reason: "promoted by ann" });
});

test("a promotion by hand ends although the Deployment is paused", async () => {
  const service = await anUpdate({ stepTimeout: "30s" });
  await service.change("promote");
  await service.run(35);
  expect(service.spec()?.state).toBe("promoted");
});

test.each([
  ["no requests", {}],
  ["a request a minute", { v1: [1] as const, v2: [1] as const }],
])("a Deployment with %s finishes its update, and is only adopted", async (_, traffic) => {
  const service = await anUpdate({ stepTime: "1m" });
  for (let minute = 0; minute < 4; minute++) {
    expect(service.spec()?.step).toBeLessThan(3);
    await service.run(1, traffic);
    await service.run(62);
  }
  expect(service.spec()).toMatchObject({ step: 3, percent: 10 });
  await service.runs("v2");
  await service.run(310);
  expect(service.spec()?.state).toBe("adopted");
});

test.each([
  ["has failed one of its few requests", 1, { v2: [1, 1] }],
  ["fails together with the old one", 120, { v1: [90, 90], v2: [10, 10] }],
  ["gets none of the service's many requests", 120, { v1: [5] }],
] as const)("a version that %s stays held", async (_, seconds, traffic) => {
  const service = await anUpdate({ steps: [50, 100] });
  await service.run(seconds, traffic);
  await service.run(120 - seconds);
  expect(service.spec()).toMatchObject({ state: "observing", step: 0 });
});

test("an idle service outside Kubernetes keeps waiting for requests", async () => {
  const service = aRolloutService("v1", "v2");
  await service.run(1);
  await service.start("v2");
  await service.run(120);
  expect(service.spec()).toMatchObject({ state: "observing", step: 0 });
});
