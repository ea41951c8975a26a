import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { LOADED_SERVICE, SLOW_SHARE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import type { PartitionSide } from "./populate.ts";

/** Real agents under a steady load of real requests. */
export interface RunningLoad {
  readonly agents: readonly AgentProcess[];
  finish(): Promise<LoadTestReport>;
}

/** @param sides the sides, each of which gets one agent */
export async function startTraffic(
  stage: Stage,
  sides: readonly PartitionSide[],
  requestsPerSecond: number,
): Promise<RunningLoad> {
  const agents = await Promise.all(
    sides.map(({ replicas, machine }, i) => {
      const controlPlane = replicas.map(({ address }) => address);
      return startAgent(stage, {
        id: `agent-${i + 1}`,
        controlPlane: controlPlane[0] ?? "",
        config: { subscribe: [LOADED_SERVICE], controlPlane },
        ...(machine && { host: machine.ip, within: machine.within }),
      });
    }),
  );
  const load = new LoadGenerator({ targets: agents, requestsPerSecond, slowShare: SLOW_SHARE });
  return { agents, finish: () => load.finish() };
}
