import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { CoalescingRunner } from "../../../shared/timing/coalescing-runner.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import { EndpointIndex, iterateServiceEndpoints } from "./endpoint-index.ts";
import { buildJsonArray } from "./long-text.ts";

const caller = { name: "test", peer: "test" };

function aFleet() {
  const plane = aControlPlane(new FakeClock());
  let looks = 0;
  const index = new EndpointIndex((_view, { metadata }) => {
    looks++;
    return metadata.get("tags")?.split(",").filter(Boolean) ?? [];
  });
  const put = (service: string, id: string, tags: string) =>
    plane.replica.register(
      aRegisterInput({
        service,
        id,
        registrationId: "" as never,
        metadata: new Map([["tags", tags]]),
      }),
    );
  return {
    plane,
    index,
    put,
    looks: () => looks,
    catalog: () => plane.access.registry.catalog(caller, ""),
  };
}

test("the endpoint index matches a full scan, even after more changes than the change log holds [full]", async () => {
  const { plane, index, put, catalog } = aFleet();
  const random = seededRandom(3);
  const upTo = (count: number) => Math.floor(random() * count);
  for (const changes of [50, 1, 3, 2_500, 2, 0, 20]) {
    for (let i = 0; i < changes; i++) {
      const { service, id } = put(
        `s${upTo(3)}`,
        `i${upTo(12)}`,
        ["", "a", "b", "a,b", "a,a"][upTo(5)] ?? "",
      );
      const lease = { service: service.key, instanceId: id, registrationId: "" } as const;
      if (random() < 0.2) await plane.replica.drain(lease, 0, AbortSignal.abort());
      if (random() < 0.4) await plane.replica.deregister(lease);
      catalog();
    }
    const all = [
      ...iterateServiceEndpoints(
        catalog()
          .services()
          .sort((a, b) => a.key.localeCompare(b.key)),
      ),
    ];
    for (const term of ["a", "b"]) {
      const expected = all.filter(({ endpoint }) => endpoint.metadata.get("tags")?.includes(term));
      const found = await index.find(catalog(), term);
      expect(found.map(({ endpoint }) => endpoint)).toEqual(
        expected.map(({ endpoint }) => endpoint),
      );
    }
    for (const { states, records } of plane.replica.registry.services.values()) {
      const draining = records.values().filter(({ isDraining }) => isDraining).length;
      expect(states).toEqual({
        healthy: records.size - draining,
        draining,
        suspect: 0,
        unhealthy: 0,
      });
    }
  }
});

test("after one change, the endpoint index re-reads only that endpoint", async () => {
  const { index, put, looks, catalog } = aFleet();
  for (let i = 0; i < 1_200; i++) put("orders", `i${i}`, "a");
  expect(await index.terms(catalog())).toEqual(["a"]);
  put("orders", "i7", "b");
  expect(await index.terms(catalog())).toEqual(["a", "b"]);
  expect(looks()).toBe(1_201);
});

test("buildJsonArray yields to the event loop while it writes a long list", async () => {
  const items = Array.from({ length: 3_000 }, (_, i) => `é${"x".repeat(i % 90)}`);
  let [written, writtenAtTurn] = [0, 0];
  setImmediate(() => {
    writtenAtTurn = written;
  });
  const bytes = await buildJsonArray(items, (item) => (++written > 0 ? [item] : []));
  expect(JSON.parse(String(bytes))).toEqual(items);
  expect(writtenAtTurn).toBe(500);
});

test("EventLoopPacer sorts a long list in the same order as the built-in sort", async () => {
  const items = Array.from({ length: 9_001 }, seededRandom(5));
  expect(await new EventLoopPacer().sorted(items, (a, b) => a < b)).toEqual(
    items.toSorted((a, b) => a - b),
  );
});

test("CoalescingRunner combines all calls made during a run into a single further run", async () => {
  const gate = Promise.withResolvers<void>();
  const runs = new CoalescingRunner((input: number) => gate.promise.then(() => input));
  const first = runs.run(1);
  await new Promise(setImmediate);
  const later = [runs.run(2), runs.run(3)];
  gate.resolve();
  expect(await Promise.all([first, ...later])).toEqual([1, 3, 3]);
});
