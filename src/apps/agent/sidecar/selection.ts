import {
  POD_CONDITION_KEY,
  UNSELECTED_CONDITION,
} from "../../../shared/core/kubernetes-metadata.ts";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { RunningAgent } from "../application/running-agent.ts";
import type { PodHealth } from "./pod-health.ts";

type Reload = RunningAgent["reload"];
type AgentConfig = Parameters<Reload>[0];

/**
 * Labels the pod's instances while its Kubernetes Service selects other pods, so that callers reach those pods through
 * Kubernetes.
 * @returns a reload function that preserves the label
 */
export function labelWhileUnselected(
  health: Pick<PodHealth, "isMarked" | "onSelection">,
  first: AgentConfig,
  reload: Reload,
  log: Log,
): Reload {
  let config = first;
  const reloads = new SerialQueue();
  /** Reloads, adding the unselected label if needed. @param wanted default: the last accepted configuration */
  const marking = (wanted?: AgentConfig): ReturnType<Reload> =>
    reloads.run(async () => {
      const next = wanted ?? config;
      const result = await reload(health.isMarked ? asUnselected(next) : next);
      config = next;
      return result;
    });
  const failed = (err: MeshError): void => {
    if (err.code !== "DRAINING") log.warn({ err }, "callers are not told what its Service selects");
  };
  health.onSelection = () => void marking().catch(failed);
  if (health.isMarked) health.onSelection();
  return marking;
}

function asUnselected(config: AgentConfig): AgentConfig {
  const instances = config.instances.map((local) => {
    const metadata = new Map(local.instance.metadata).set(POD_CONDITION_KEY, UNSELECTED_CONDITION);
    return { ...local, instance: { ...local.instance, metadata } };
  });
  return { ...config, instances };
}
