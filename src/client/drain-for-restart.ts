import type { DrainReport } from "../api/control-plane-api.ts";
import { restartAnnouncement } from "../shared/core/restart-hold.ts";
import { pause } from "../shared/timing/pause.ts";
import {
  type DrainContext,
  type DrainDependencies,
  drainInstance,
  isDrainOver,
} from "./drain-instance.ts";
import type { LocalInstance } from "./local-instance.ts";
import type { RegistrationView } from "./local-registration.ts";

/** The longest time for which a drain makes callers hold requests. It leaves 10 s of their default timeout for the restart. */
const MAX_HELD_DRAIN_MS = 5_000;

/** The wait for a replica to accept an announcement. Without a reply, the drain proceeds anyway. */
const CONFIRMATION = { maxMs: 1_000, checkMs: 10 };

/**
 * The time for callers to receive an announcement during a running drain, and to report their requests in flight. The
 * control plane waits for acknowledgements only at the start of a drain.
 */
const PROPAGATION_MS = 500;

export interface RestartContext extends DrainContext {
  announceRestart(key: string, announcement: string): void;
}

/**
 * Drains an instance that will be replaced. If no other instance can serve, callers hold new requests for up to
 * `holdMs`. With a `holdMs` of 0, or for an instance that is already down, this is an ordinary drain.
 *
 * @returns the last report, as `drainInstance` does
 */
export async function drainForRestart(
  plane: RestartContext,
  local: LocalInstance,
  deps: DrainDependencies,
  budgetMs: number,
  holdMs: number,
): Promise<DrainReport | undefined> {
  const { clock } = deps;
  const view = (): RegistrationView | undefined =>
    plane.instances().find(({ key }) => key === local.key);
  if (holdMs === 0 || budgetMs === 0 || view()?.health !== "healthy")
    return drainInstance(plane, local, deps, budgetMs);

  const startMs = clock.nowMs();
  const leftMs = (): number => startMs + budgetMs - clock.nowMs();
  const heldMs = Math.min(MAX_HELD_DRAIN_MS, budgetMs / 3);
  const announce = async (): Promise<void> => {
    plane.announceRestart(local.key, restartAnnouncement(holdMs, false));
    const endMs = clock.nowMs() + Math.min(CONFIRMATION.maxMs, heldMs / 2);
    while (view()?.status === "sent" && clock.nowMs() < endMs)
      await pause(clock, CONFIRMATION.checkMs);
  };

  await announce();
  let report = await drainInstance(plane, local, { ...deps, listsUntilMs: undefined }, heldMs);
  // The drain below would wait for the control plane a second time.
  const isGivenUp = deps.maxOutageMs !== undefined && !plane.connection.isConnected;
  if (report === undefined && isGivenUp) return undefined;
  if (report === undefined || !isDrainOver(report)) {
    // A stream or a slow request may need the whole budget, and held requests would time out meanwhile. The instance
    // therefore serves as a last resort again until shortly before it stops.
    plane.announceRestart(local.key, restartAnnouncement(holdMs, true));
    report = (await drainInstance(plane, local, deps, leftMs() - heldMs)) ?? report;
    await announce();
    if (report !== undefined && report.outcome !== "safe") {
      await pause(clock, Math.min(PROPAGATION_MS, heldMs / 2));
      report = (await drainInstance(plane, local, deps, leftMs())) ?? report;
    }
  }
  return report && { ...report, waitedMs: clock.nowMs() - startMs };
}
