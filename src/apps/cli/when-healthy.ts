import { MeshError } from "../../shared/core/mesh-error.ts";
import { isTransient } from "../../shared/core/transient-error.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { pause } from "../../shared/timing/pause.ts";

/** The maximum wait. Most programs start and pass their first probe within seconds. */
const WAIT_MS = 60_000;
const POLL_INTERVAL_MS = 250;

/**
 * Polls for up to a minute until enough instances are healthy and known to all replicas. Keeps polling if the service
 * does not exist yet or the control plane is still starting.
 * @param wanted number of healthy instances; 0 polls once
 * @throws MeshError TIMEOUT with the healthy count and advice
 */
export async function waitForHealthyInstances<
  Listed extends { readonly state: string; readonly isUnannounced?: boolean | undefined },
>(
  clock: Clock,
  wanted: number,
  poll: () => Promise<readonly Listed[]>,
): Promise<readonly Listed[]> {
  if (wanted === 0) return poll();
  const endAtMs = clock.nowMs() + WAIT_MS;
  for (;;) {
    let advice = "weir check shows what is wrong";
    const list = await poll().catch((error: unknown) => {
      if (!isWorthRetrying(error)) throw error;
      advice = error.message;
      return [];
    });
    const healthy = list.filter(({ state }) => state === "healthy");
    const healthyCount = healthy.filter(({ isUnannounced }) => !isUnannounced).length;
    if (healthyCount < healthy.length)
      advice = `${healthy.length - healthyCount} more have not reached the other replicas: ${advice}`;
    if (healthyCount >= wanted) return list;
    if (clock.nowMs() >= endAtMs) {
      throw new MeshError(
        "TIMEOUT",
        `${healthyCount} of ${wanted} instances are healthy after a minute; ${advice}`,
      );
    }
    await pause(clock, POLL_INTERVAL_MS);
  }
}

function isWorthRetrying(error: unknown): error is MeshError {
  return isTransient(error) || (error instanceof MeshError && error.code === "SERVICE_NOT_FOUND");
}
