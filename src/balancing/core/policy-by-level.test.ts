import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { mix32 } from "../../shared/core/hash.ts";
import { selectLevels } from "./candidates.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import { POLICY_NAMES } from "./policy.ts";
import { type EndpointPicker, PolicyByLevel } from "./policy-by-level.ts";

/** Four primaries, then four backups. */
function newLoads(): EndpointLoad[] {
  return Array.from(
    "abcdefgh",
    (id, i) => new EndpointLoad(endpointNamed(id, { priority: i < 4 ? 0 : 1 })),
  );
}

function lose(loads: readonly EndpointLoad[], ids: string): void {
  for (const load of loads) {
    const state = ids.includes(load.endpoint.id) ? "unhealthy" : "healthy";
    load.endpoint = { ...load.endpoint, state };
  }
}

function countsOf(picker: EndpointPicker, requests: number): Map<string, number> {
  const random = seededRandom(3);
  const counts = new Map<string, number>();
  for (let i = 0; i < requests; i++) {
    const id = picker.pick(i, random, mix32(i))?.endpoint.id ?? "none";
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  return counts;
}

test.each(POLICY_NAMES)(
  "with %s, each priority level gets its share of requests, divided evenly among its endpoints",
  (name) => {
    const loads = newLoads();
    lose(loads, "cd");
    const counts = countsOf(new PolicyByLevel(name).update(selectLevels(loads)), 10_000);
    expect([...counts.keys()].sort().join("")).toBe("abefgh");
    // 60 % for two primaries, 40 % for four backups. The tolerance is five standard deviations (each at most 46).
    for (const id of "ab") expect(Math.abs((counts.get(id) ?? 0) - 3_000)).toBeLessThan(230);
    for (const id of "efgh") expect(Math.abs((counts.get(id) ?? 0) - 1_000)).toBeLessThan(150);
  },
);

test("with source_hash, clients return to their original endpoints after failed endpoints recover", () => {
  const loads = newLoads();
  const policy = new PolicyByLevel("source_hash");
  const random = seededRandom(1);
  const endpointsOf = (picker: EndpointPicker): string[] =>
    Array.from({ length: 500 }, (_, i) => picker.pick(0, random, mix32(i))?.endpoint.id ?? "none");
  const before = endpointsOf(policy.update(selectLevels(loads)));
  lose(loads, "cd");
  const picker = policy.update(selectLevels(loads));
  const during = endpointsOf(picker);
  expect(endpointsOf(picker)).toEqual(during);
  const stayed = during.filter((id, i) => id === before[i]).length;
  // Half of the clients used a or b, and 60 % of those clients stay with the primaries.
  expect(stayed).toBeGreaterThan(120);
  lose(loads, "");
  expect(endpointsOf(policy.update(selectLevels(loads)))).toEqual(before);
});

test.each([
  { lost: "a", late: "a" },
  { lost: "abc", late: "c" },
])(
  "a late load report from the unhealthy endpoint $late does not cause it to be picked",
  ({ lost, late }) => {
    const loads = newLoads();
    const policy = new PolicyByLevel("adaptive");
    policy.update(selectLevels(loads));
    lose(loads, lost);
    const picker = policy.update(selectLevels(loads));
    for (const load of loads) {
      const inFlight = load.endpoint.id === late ? 0 : 5;
      policy.reported(load, { inFlight, idleMs: 10, errorRate: 0 }, 0);
    }
    expect([...countsOf(picker, 100).keys()]).not.toContain(late);
  },
);
