import { expect, test } from "vitest";
import { equalLoads } from "../../../test/support/proxy/loads.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { withSubsets } from "./subset.ts";

function subsetOf(loads: readonly EndpointLoad[], size: number, seed: number): string[] {
  const [level] = withSubsets([{ priority: 0, loads, share: 1 }], { size, seed });
  return (level?.loads ?? []).map(({ endpoint }) => endpoint.id).sort();
}

test("when an endpoint leaves, an agent replaces only that endpoint in its subset", () => {
  const loads = equalLoads(100);
  const before = subsetOf(loads, 20, 7);
  expect(new Set(before).size).toBe(20);
  const [gone] = before;
  const after = subsetOf(
    loads.filter(({ endpoint }) => endpoint.id !== gone),
    20,
    7,
  );
  expect(after.filter((id) => before.includes(id))).toEqual(before.slice(1));
  expect(after).toHaveLength(20);
});

test("a subset contains all endpoints if their number does not exceed its size", () => {
  expect(subsetOf(equalLoads(20), 20, 7)).toHaveLength(20);
});

// Each endpoint is expected in 200 of 1,000 subsets. The tolerance of 70 is over five standard deviations (13).
test("the subsets of many agents cover all endpoints evenly", () => {
  const counts = new Map<string, number>();
  for (let agent = 0; agent < 1_000; agent++) {
    for (const id of subsetOf(equalLoads(100), 20, agent * 0x9e3779b1)) {
      counts.set(id, (counts.get(id) ?? 0) + 1);
    }
  }
  expect(counts.size).toBe(100);
  for (const count of counts.values()) expect(Math.abs(count - 200)).toBeLessThan(70);
});
