import type { AdminRoutes } from "../../../ports/admin-http.ts";
import type { Clock } from "../../../ports/clock.ts";
import { pause } from "../../../timing/pause.ts";
import { repeat } from "../../../timing/repeat.ts";

const POLL_MS = 100;

/** The hooks of all containers start together; this is the time for the agent's own to start on a busy node. */
const LEAVE_EXPECTED_MS = 5_000;

export interface SidecarOptions {
  readonly clock: Clock;
  readonly isReady: () => boolean;
  readonly isConnected: () => boolean;
  /** What this pod has reached. It outlives the agent, whose restart then needs no control plane. */
  readonly steps: { has(step: string): boolean; add(step: string): void };
  /** Whether callers can reach all of its instances. */
  readonly isServing: () => boolean;
  readonly isAskedToLeave: () => boolean;
  /** Drains the instances; requests of the program are still served. */
  readonly leave: () => Promise<void>;
}

/**
 * What a kubelet asks of an agent in a pod. It asks from outside the pod and without credentials, so these pages
 * change nothing and reveal nothing. The request to leave comes from within the agent's container.
 */
export function startSidecar(options: SidecarOptions): { pages: AdminRoutes; stop(): void } {
  const { clock, isReady, isConnected, isServing, isAskedToLeave, leave, steps } = options;
  const leaving = Promise.withResolvers<void>();
  let left: Promise<void> | undefined;
  const hasReached = (step: string, isSo: boolean): boolean => {
    if (isSo && !steps.has(step)) steps.add(step);
    return steps.has(step);
  };
  const stop = repeat(clock, POLL_MS, () => {
    if (left !== undefined || !isAskedToLeave()) return;
    left = leave().catch(() => undefined);
    leaving.resolve();
  });
  const answer = (isSo: boolean) => ({ status: isSo ? 200 : 503, body: isSo ? "yes\n" : "no\n" });
  const pages: AdminRoutes = {
    // A pod that the control plane refuses, or cannot hear, must not replace one that works.
    "/started": () => answer(hasReached("connected", isConnected()) && isReady()),
    // It holds back a rolling update until the new pod is in the mesh. Later faults are the business of the program's probe.
    "/serving": () => answer(hasReached("served", isServing())),
    // The kubelet also runs a program's hook before it restarts only that container; then no drain begins.
    "/drained": async () => {
      await Promise.race([leaving.promise, pause(clock, LEAVE_EXPECTED_MS)]);
      await left;
      return answer(true);
    },
  };
  return { pages, stop };
}
