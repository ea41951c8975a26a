import { expect, test } from "vitest";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { drawGraph } from "./graph.ts";
import { planTrials } from "./schedule.ts";

test("a seed has 21 faults and 9 controls with different names, and `only` selects among them", () => {
  const trials = planTrials(7, undefined);
  expect(new Set(trials.map(({ name }) => name)).size).toBe(30);
  expect(trials.filter(({ isControl }) => isControl)).toHaveLength(9);
  expect(trials).toEqual(expect.arrayContaining(planTrials(7, "packet-loss,drain")));
  expect(() => planTrials(7, "packet-los")).toThrow('"packet-los" is not one of');
});

test("every graph has 5 to 20 services, a cycle and all protocols, and fits its machines", () => {
  const sizes = new Set<number>();
  for (let seed = 0; seed < 300; seed++) {
    const { services, machines, target, spareMachine } = drawGraph(seededRandom(seed), true, 2);
    sizes.add(services.length);
    expect(new Set(services.map(({ protocol }) => protocol)).size).toBe(3);
    const callsItsCaller = services.some(({ dependencies, depth }) =>
      services.some(
        (one) => one.depth < depth && dependencies.some((to) => to.service === one.name),
      ),
    );
    expect(callsItsCaller).toBe(true);
    expect(target.machines).not.toContain(spareMachine);
    // A machine's join token covers 16 services, one of which is the visitors.
    for (const machine of machines)
      expect(services.filter((one) => one.machines.includes(machine)).length).toBeLessThan(16);
  }
  expect([Math.min(...sizes), Math.max(...sizes)]).toEqual([5, 20]);
});
