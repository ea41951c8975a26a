import type { DataPlane } from "../../../proxy/data-plane.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { ConfigChange } from "./change.ts";

/** A control plane responds in milliseconds, so a short interval keeps a take-over quick. */
const CHECK_MS = 50;

/** A longer wait is logged, because the new process is silent and not ready meanwhile. */
const REPORT_AFTER_MS = 2_000;

/** A log line names this many of the awaited services. */
const MAX_NAMED = 10;

export interface TakeOverDependencies {
  readonly clock: Clock;
  readonly log: Log;
  /** Whether another process still uses this agent's state directory, or one of these addresses. */
  readonly hasPredecessor?: (addresses: readonly string[]) => Promise<boolean>;
}

/**
 * Waits until a started data plane may share the ports of its predecessor. The kernel gives a share of the connections
 * to every bound socket, and the saved rules may be older than those that the predecessor enforces.
 * @throws if the change is cancelled
 */
export async function waitForCurrentRules(
  plane: DataPlane,
  addresses: readonly string[],
  change: ConfigChange,
  { clock, log, hasPredecessor }: TakeOverDependencies,
): Promise<void> {
  const cancel = clock.after(REPORT_AFTER_MS, () =>
    log.warn(
      { problem: plane.connection.problem, services: plane.outdated.slice(0, MAX_NAMED) },
      "the take-over waits for current rules from the control plane; until they arrive, the running process serves alone",
    ),
  );
  try {
    while (!plane.connection.isConnected || plane.outdated.length > 0) {
      if (!(await hasPredecessor?.(addresses))) {
        // Without a predecessor this is a restart, which must work during an outage. Its last save is the newest state.
        plane.restore();
        return;
      }
      await pause(clock, CHECK_MS);
      change.checkWanted();
    }
  } finally {
    cancel();
  }
}
