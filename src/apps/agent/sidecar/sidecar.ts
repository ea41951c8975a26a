import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";

const POLL_MS = 100;

/** How long `/drained` waits for the agent's preStop hook to start the drain. The hook may be late on a busy node. */
const LEAVE_EXPECTED_MS = 5_000;

export interface SidecarOptions {
  readonly clock: Clock;
  readonly isReady: () => boolean;
  readonly isConnected: () => boolean;
  /** The pod's completed startup steps. They are saved, so that a restarted agent needs no control plane to pass them. */
  readonly steps: { has(step: string): boolean; add(step: string): void };
  /** Whether callers can reach all of the pod's instances, and Kubernetes may remove an old pod in its place. */
  readonly isServing: () => boolean;
  readonly isAskedToLeave: () => boolean;
  /** Drains the instances. The application's outgoing requests are still served. */
  readonly leave: () => Promise<void>;
}

/**
 * Creates the pages for the kubelet's probes and hooks. The kubelet has no credentials, so the pages are read-only and
 * expose no data. A drain can be requested only from inside the agent's container.
 */
export function startKubeletPages(options: SidecarOptions): { pages: AdminRoutes; stop(): void } {
  const { clock, isReady, isConnected, isServing, isAskedToLeave, leave, steps } = options;
  const leaving = Promise.withResolvers<void>();
  let left: Promise<void> | undefined;
  const hasReached = (step: string, isSo: () => boolean): boolean => {
    if (!steps.has(step) && isSo()) steps.add(step);
    return steps.has(step);
  };
  const stop = repeatEvery(clock, POLL_MS, () => {
    if (left !== undefined || !isAskedToLeave()) return;
    left = leave().catch(() => undefined);
    leaving.resolve();
  });
  const answer = (isSo: boolean) => ({ status: isSo ? 200 : 503, body: isSo ? "yes\n" : "no\n" });
  const pages: AdminRoutes = {
    // A pod that is rejected by the control plane, or cannot reach it, must not replace a working pod.
    "/started": () => answer(hasReached("connected", isConnected) && isReady()),
    // Blocks a rolling update until the new pod is in the mesh. The application's own probe covers later failures.
    "/serving": () => answer(hasReached("served", isServing)),
    // Only waits for a drain, because the kubelet also calls this hook when just the application's container restarts.
    "/drained": async () => {
      await Promise.race([leaving.promise, pause(clock, LEAVE_EXPECTED_MS)]);
      await left;
      return answer(true);
    },
  };
  return { pages, stop };
}
