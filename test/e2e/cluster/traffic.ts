import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import { type Agent, startAgent } from "../harness/agents.ts";
import { BODY_BYTES, HOST, POST_SHARE, SERVICE, SLOW_SHARE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import type { PartitionSide } from "./populate.ts";

/** Real agents under a steady load of real requests. */
export interface Traffic {
  readonly agents: readonly Agent[];
  finish(): Promise<LoadTestReport>;
}

/** @param sides the sides, each of which gets one agent */
export async function startTraffic(
  stage: Stage,
  sides: readonly PartitionSide[],
  requestsPerSecond: number,
): Promise<Traffic> {
  const agents = await Promise.all(
    sides.map(({ replicas, machine }, i) => {
      const controlPlane = replicas.map(({ address }) => address);
      return startAgent(stage, {
        id: `agent-${i + 1}`,
        controlPlane: controlPlane[0] ?? "",
        config: { subscribe: [SERVICE], controlPlane },
        ...(machine && { host: machine.ip, within: machine.within }),
      });
    }),
  );
  const load = new LoadGenerator({
    targets: agents.map(({ id, origin }) => ({ name: id, origin })),
    requestsPerSecond,
    postShare: POST_SHARE,
    slowShare: SLOW_SHARE,
    bodyBytes: BODY_BYTES,
    host: HOST,
  });
  stage.onClose(() => load.stop() as undefined);
  return { agents, finish: () => load.finish() };
}
