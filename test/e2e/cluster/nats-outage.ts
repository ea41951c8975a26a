import { setTimeout as delay } from "node:timers/promises";
import { startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import type { RunOutcome, RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type PartitionSide, populateMesh } from "./populate.ts";
import { FaultTrial } from "./trial.ts";

/** Tests two short NATS outages (killed, then unreachable) while every replica accepts changes. */
export function runNatsOutageTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const sizes = scale.natsOutage;
    const { nats, replicas } = await startCluster(stage, { settleAfter: scale.settleAfter });
    await waitUntilAllSettled(replicas);
    const everybody: PartitionSide = { replicas };
    const mesh = await populateMesh(stage, sizes.population, [everybody]);
    const trial = await FaultTrial.start({
      stage,
      replicas,
      mesh,
      sides: [everybody],
      scale: sizes,
    });
    let published = 0;
    const countChanges = async (outage: () => Promise<void>): Promise<void> => {
      const before = trial.churn.changes;
      await outage();
      published += trial.churn.changes - before;
    };
    await trial.during("NATS killed", [], async () => {
      for (const server of nats) await server.kill();
      await countChanges(() => delay(sizes.natsDownMs));
      for (const server of nats) await server.start();
    });
    await trial.during("NATS out of reach", [], async () => {
      for (const replica of replicas) replica.cut();
      await countChanges(() => delay(sizes.natsDownMs));
      for (const replica of replicas) replica.heal();
    });
    const run = await trial.finish("nats-outage");
    const { watchers_converge_ms_max: convergeMs = 0, ...figures } = run.result.figures;
    const named = { published_while_down: published, converge_ms: convergeMs, ...figures };
    return { ...run, result: { ...run.result, figures: named } };
  });
}
