import type { Nginx } from "../../support/third-party/nginx.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import type { ControlPlane } from "../harness/control-plane.ts";
import { LOADED_SERVICE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";

/** A machine with instances and the agent that registers and probes them. */
export interface InstanceHost {
  readonly agent: AgentProcess;
  readonly instances: readonly Nginx[];
}

/** Detects a dead instance in 3 probes at 1 s intervals, well before any lease expires. */
const PROBE = { http: "/healthz", interval: "1s", timeout: "500ms", rise: 1, fall: 3 };

/** Starts the instances, and then the agent that registers them with the control plane. */
export async function startHost(
  stage: Stage,
  plane: ControlPlane,
  host: { readonly id: string; readonly names: readonly string[]; readonly leaseMs: number },
): Promise<InstanceHost> {
  const instances: Nginx[] = [];
  for (const name of host.names) instances.push(await stage.nginx({ name, bodyBytes: 2_048 }));
  const config = {
    instances: instances.map(({ name, port }) => ({
      service: LOADED_SERVICE,
      id: name,
      address: "127.0.0.1",
      port,
      lease: `${host.leaseMs}ms`,
      probe: PROBE,
    })),
  };
  const agent = await startAgent(stage, { id: host.id, controlPlane: plane.address, config });
  return { agent, instances };
}
