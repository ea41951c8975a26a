import { startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { runAutoWeights } from "./auto-weights.ts";
import type { WeightsPartResult } from "./part.ts";
import { runManualWeights } from "./set-weights.ts";

const PARTS = { set: runManualWeights, auto: runAutoWeights };

/** Tests manual and load-based weights with three replicas. `--only set|auto` runs one part. */
export function runWeightsScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const { only } = scale;
  const chosen = Object.entries(PARTS).filter(([name]) => only === undefined || name === only);
  if (chosen.length === 0) throw new Error(`--only is set or auto, not ${only}`);
  return Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(cluster.replicas);
    const parts: WeightsPartResult[] = [];
    for (const [, run] of chosen) parts.push(await run(stage, cluster, scale));
    const failures = parts.flatMap((part) => part.failures);
    const requests = parts.reduce((sum, part) => sum + part.requests, 0);
    const figures = Object.assign(
      { requests, failed: failures.length },
      ...parts.map((part) => part.figures),
    );
    const failed = failures.slice(0, 5).map((line) => `a request failed: ${line}`);
    return buildRunOutcome("weights", figures, [
      ...failed,
      ...parts.flatMap((part) => part.shortfalls),
    ]);
  });
}
