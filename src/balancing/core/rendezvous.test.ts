import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed, equalLoads, loadsWithWeights } from "../../../test/support/proxy/loads.ts";
import { hash32, mix32 } from "../../shared/core/hash.ts";
import type { LoadLimitOptions } from "./bounded-load.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import { RendezvousPolicy } from "./rendezvous.ts";

const KEYS = Array.from({ length: 500 }, (_, i) => mix32(i));

function owners(loads: readonly EndpointLoad[], bound?: LoadLimitOptions): string[] {
  const policy = new RendezvousPolicy(bound);
  policy.update(loads);
  return KEYS.map((key) => policy.pick(0, seededRandom(0), key)?.endpoint.id ?? "none");
}

const weightLists = fc.array(fc.integer({ min: 1, max: 10_000 }), { minLength: 2, maxLength: 10 });

test("rendezvous hashing picks the same endpoint for a key regardless of the endpoints' order", async () => {
  await fc.assert(
    fc.property(weightLists, (weights) => {
      const loads = loadsWithWeights(...weights);
      expect(owners(loads.toReversed())).toEqual(owners(loads));
    }),
  );
});

test("removing an endpoint moves its keys and no others [full]", async () => {
  await fc.assert(
    fc.property(weightLists, fc.nat(), (weights, pick) => {
      const loads = loadsWithWeights(...weights);
      const gone = loads[pick % loads.length];
      const before = owners(loads);
      const after = owners(loads.filter((load) => load !== gone));
      for (const [i, owner] of before.entries()) {
        if (owner !== gone?.endpoint.id) expect(after[i]).toBe(owner);
      }
    }),
  );
});

test("raising an endpoint's weight moves keys only to that endpoint", () => {
  const before = owners(loadsWithWeights(100, 100, 100));
  const after = owners(loadsWithWeights(200, 100, 100));
  for (const [i, owner] of before.entries()) {
    if (after[i] !== owner) expect(after[i]).toBe("e0");
  }
  expect(after.filter((id) => id === "e0").length).toBeGreaterThan(
    before.filter((id) => id === "e0").length,
  );
});

test("agents pick the same endpoint even when two ids have the same hash", () => {
  const ids = ["pod-mfvbne-1v7w", "pod-1souwey-1an0"] as const;
  expect(hash32(ids[0])).toBe(hash32(ids[1]));
  const loads = ids.map((id) => new EndpointLoad(endpointNamed(id)));
  expect(owners(loads.toReversed())).toEqual(owners(loads));
});

test("rendezvous hashing depends only on the current endpoints, not on earlier ones", async () => {
  const all = loadsWithWeights(...Array.from({ length: 20 }, (_, i) => 10 * (1 + (i % 7))));
  await fc.assert(
    fc.property(
      fc.array(fc.uniqueArray(fc.nat(19), { minLength: 1 }), { minLength: 2 }),
      (sets) => {
        const policy = new RendezvousPolicy();
        let loads: readonly EndpointLoad[] = [];
        for (const set of sets) {
          loads = set.map((i) => all[i] as EndpointLoad);
          policy.update(loads);
        }
        const picked = KEYS.map((key) => policy.pick(0, seededRandom(0), key)?.endpoint.id);
        expect(picked).toEqual(owners(loads));
      },
    ),
    { numRuns: 30 },
  );
});

// Hashing and sampling (1,000 keys per endpoint) each add a standard deviation of 3 %. The 25 % tolerance is over five
// times their total.
test("rendezvous hashing gives 300 endpoints equal shares [full]", () => {
  const policy = new RendezvousPolicy();
  policy.update(equalLoads(300));
  const counts = new Map<EndpointLoad | undefined, number>();
  const random = seededRandom(0);
  for (let i = 0; i < 300_000; i++) {
    const load = policy.pick(0, random, mix32(i));
    counts.set(load, (counts.get(load) ?? 0) + 1);
  }
  expect(counts.size).toBe(300);
  for (const count of counts.values()) expect(Math.abs(count - 1_000)).toBeLessThan(250);
});

describe("bounded load", () => {
  const weights = [100, 100, 100, 100, 300, 300];

  /** Places 400 never-ending requests with the same key, and returns the ids of the picked endpoints. */
  function placed(loads: readonly EndpointLoad[], maxLoad: number | undefined): string[] {
    const ids: string[] = [];
    const inFlight = (): number => loads.reduce((sum, load) => sum + load.inFlight, 0);
    const policy = new RendezvousPolicy(maxLoad === undefined ? undefined : { maxLoad, inFlight });
    policy.update(loads);
    for (let i = 0; i < 400; i++) {
      const load = policy.pick(0, seededRandom(0), 7);
      if (load === undefined) throw new Error("there are endpoints");
      load.inFlight += 1;
      ids.push(load.endpoint.id);
    }
    return ids;
  }

  test("without maxLoad, all requests with the same key go to one endpoint", () => {
    expect(new Set(placed(loadsWithWeights(...weights), undefined)).size).toBe(1);
  });

  test("with maxLoad 1.25, no endpoint gets more than 1.25 times its share", () => {
    const loads = loadsWithWeights(...weights);
    placed(loads, 1.25);
    for (const { endpoint, inFlight } of loads) {
      expect(inFlight).toBeLessThanOrEqual(Math.ceil((1.25 * 400 * endpoint.weight) / 1_000));
    }
  });

  test("agents pick the same endpoints for requests that exceed the load limit", () => {
    const loads = loadsWithWeights(...weights);
    expect(placed(loadsWithWeights(...weights).toReversed(), 1.25)).toEqual(placed(loads, 1.25));
  });

  test("an endpoint that reaches its load limit does not affect the keys of other endpoints", () => {
    const loads = loadsWithWeights(...weights);
    const before = owners(loads);
    const [busy] = loads;
    if (busy !== undefined) busy.inFlight = 1_000;
    const after = owners(loads, { maxLoad: 1.25, inFlight: () => 1_000 });
    expect(after).not.toContain("e0");
    for (const [i, owner] of before.entries()) if (owner !== "e0") expect(after[i]).toBe(owner);
  });

  test("rendezvous hashing rejects a maxLoad of 1 or less", () => {
    for (const maxLoad of [1, 0, Number.NaN]) {
      expect(() => new RendezvousPolicy({ maxLoad, inFlight: () => 0 })).toThrow(
        `maxLoad is ${maxLoad}`,
      );
    }
  });
});
