import type { InboundInstance } from "../../../data-plane/inbound-address.ts";
import type { InboundInstanceSettings } from "../../../data-plane/inbound-settings.ts";
import type { AgentSettings } from "../config/schema.ts";

/** Such a probe reads what the agent already knows of its pod, which has applied the thresholds. */
const FOLLOWING = { intervalMs: 250, thresholds: { rise: 1, fall: 1 } };

/** In a pod, the program may listen on the pod's address only, and an instance without a probe of its own is as ready as the pod. */
export function inPod(
  local: InboundInstance,
  entry: InboundInstanceSettings | undefined,
  { sidecar }: AgentSettings,
): InboundInstance {
  if (sidecar === undefined) return local;
  const { probe } = local;
  const found = { ...local, otherProgramHost: sidecar.host };
  if (sidecar.probes === undefined || entry?.probe !== undefined || probe?.target.kind !== "tcp")
    return found;
  const target = { ...probe.target, followsPod: true } as const;
  return { ...found, probe: { ...probe, ...FOLLOWING, target } };
}

/** `kubectl debug --copy-to` drops the labels, so that the copy gets no requests. A runtime that fills in no metadata proves none. */
export function isDebugCopy(sidecar: AgentSettings["sidecar"]): boolean {
  return Boolean(sidecar?.uid) && sidecar?.label === "";
}
