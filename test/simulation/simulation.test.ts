import { expect, test } from "vitest";
import { PROPERTY_SEED } from "../support/harness/property-seed.ts";
import { parseScenario } from "./plan-text.ts";
import { runPlan } from "./run.ts";
import { firstGeneratedPlan, seedRange } from "./search.ts";

// These runs are short, because they omit the costly features. `simulation.full.test.ts` covers every kind of fault.
test.each([1, 2])("a simulation with %d replicas violates no invariant", async (count) => {
  const plan = firstGeneratedPlan(
    PROPERTY_SEED,
    ({ replicaCount, features }) =>
      replicaCount === count && features.every((name) => ["weights", "readiness"].includes(name)),
  );
  const { violation } = await runPlan(plan);
  expect(violation, `npm run simulate -- --seed ${plan.seed}`).toBeUndefined();
});

test("a first change that is confirmed just as JetStream is wiped stays in effect", async () => {
  const text = `replicaCount: 1
agentCount: 1
clientCount: 1
settleAfterMs: 5000
features: store restores

2150.9365701307543 release what=778 durationMs=4542
2152.3784265113063 store_restore who=4 what=413 durationMs=107749
5158 wait
`;
  const { violation } = await runPlan({ ...parseScenario(text, "this test"), seed: 88430266 });
  expect(violation).toBeUndefined();
});

test("a heartbeat ends a suspicion that a peer has returned to a restarted replica", async () => {
  const text = `replicaCount: 2
agentCount: 1
clientCount: 1
settleAfterMs: 5000
features: registries

  16000 full_disk who=10 what=568 durationMs=145966
  19388 program_partition who=3 what=135 durationMs=457985
  35388 crash_replica who=2 what=938 durationMs=68213
  57022 wait
`;
  const { violation } = await runPlan({ ...parseScenario(text, "this test"), seed: 99171494 });
  expect(violation).toBeUndefined();
});

test("a future-dated instance is ready only when a replica that hears of it through a peer has it", async () => {
  const text = `replicaCount: 3
agentCount: 1
clientCount: 5
settleAfterMs: 5000
features: readiness

# r0 restarts with its clock ahead. The second partition ends at once, which restores the link from r0 to r1.
  26000 clock_step what=900
  26000 replica_one_way_partition durationMs=20000
  26000 lone_start durationMs=3000
  26000 replica_one_way_partition who=4 durationMs=1
# Future-dated processes register at r0, and r2 asks r1 for its list.
  26000 crash_client durationMs=100
  26000 crash_client who=1 durationMs=100
  26000 crash_client who=2 durationMs=100
  26000 crash_client who=3 durationMs=100
  26000 crash_client who=4 durationMs=100
  45000 wait
`;
  const scenario = parseScenario(text, "this test");
  for (const seed of seedRange(PROPERTY_SEED, 3))
    expect((await runPlan({ ...scenario, seed })).violation, `seed ${seed}`).toBeUndefined();
});
