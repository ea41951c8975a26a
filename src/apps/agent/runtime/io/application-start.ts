import { stat } from "node:fs/promises";
import type { LocalInstance } from "../../../../client/local-instance.ts";
import { listenerAgeMs } from "../../../../shared/process/listener-age.ts";

/** Adds the start time of an application that is already running, so that an operator's drain outlasts a restart of the agent. */
export async function withApplicationStart<Local extends LocalInstance>(
  local: Local,
  isInPod: boolean,
): Promise<Local> {
  const port = local.instance.ports[0]?.port;
  if (local.startedAtWallMs !== undefined || port === undefined) return local;
  const ageMs = await listenerAgeMs(port);
  if (ageMs === undefined) return local;
  // A sidecar does not see the application's processes. The kubelet creates this file with the pod.
  const pod = isInPod ? await stat("/etc/hosts").catch(() => undefined) : undefined;
  return { ...local, startedAtWallMs: Math.max(Date.now() - ageMs, pod?.birthtimeMs ?? 0) };
}
