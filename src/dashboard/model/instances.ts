import { formatCount, formatFailures, formatSeconds } from "./format-stats.ts";
import type { InstancePageRow, ServiceOverview, TrafficStatsJson } from "./mesh.ts";
import { formatDuration, RECENT_WINDOW } from "./time-windows.ts";
import { SOME_ABANDONED, SOME_FAIL, type StateLabel } from "./trouble.ts";

export type InstanceStats = Partial<TrafficStatsJson> &
  Pick<ServiceOverview, "connections"> & {
    readonly requests?: Record<"refusedShare" | "abandonedShare", number> | undefined;
  };

export type InstanceState = Pick<
  InstancePageRow,
  "state" | "health" | "whyUnused" | "leaseMs" | "leaseRemainingMs" | "maintenance"
>;

export function instanceStateLabel(instance: InstanceState, stats: InstanceStats): StateLabel {
  const { state, whyUnused, leaseMs, leaseRemainingMs } = instance;
  const { ejectedBy = 0, perSecond = 0, connections } = stats;
  if (state === "draining") return drainLabel(instance);
  if (state === "unhealthy") {
    return { urgency: "error", word: "Unhealthy", why: "the health check is failing" };
  }
  if (state === "suspect") {
    // Only the replica that owns the lease knows how long ago the lease ran out.
    const silence =
      leaseRemainingMs < 0
        ? formatDuration(leaseMs - leaseRemainingMs)
        : `more than ${formatSeconds(leaseMs)}`;
    const why = `no heartbeat for ${silence}, kept while lease expiry is frozen`;
    return { urgency: "warning", word: "Suspect", why };
  }
  const failedShare = ownFailedShare(stats);
  const leftOut = Math.round(ejectedBy);
  const failures = [
    failedShare >= SOME_FAIL && `${formatFailures({ failedShare })} in the ${RECENT_WINDOW}`,
    leftOut > 0 && `ejected by ${formatCount(leftOut, "agent")} after failures`,
  ].filter(Boolean);
  if (failures.length > 0) return { urgency: "warning", word: "Failing", why: failures.join(", ") };
  // Callers may use the instance all the same, for example after they have ejected the others.
  const isUsed = perSecond > 0 || (connections?.open ?? 0) > 0;
  if (whyUnused === undefined || isUsed) return { urgency: "fine", word: "Healthy", why: "" };
  return { urgency: "notice", word: "Healthy", why: `no requests: ${whyUnused}` };
}

/** Omits the failures that say nothing about the instance: the mesh's refusals, and a few requests that clients cancel. */
function ownFailedShare({ failedShare = 0, requests }: InstanceStats): number {
  const { refusedShare = 0, abandonedShare = 0 } = requests ?? {};
  return failedShare - refusedShare - (abandonedShare < SOME_ABANDONED ? abandonedShare : 0);
}

function drainLabel({ health, whyUnused, maintenance }: InstanceState): StateLabel {
  const check = health === "unhealthy" ? ", and the health check is failing" : "";
  if (maintenance !== undefined) {
    const { machine, forMs, reason } = maintenance;
    const why = [
      "out of service",
      forMs !== undefined && ` for ${formatDuration(forMs)}`,
      machine && `, with the machine ${machine}`,
      check,
      reason && `: ${reason}`,
    ];
    return { urgency: "notice", word: "Maintenance", why: why.filter(Boolean).join("") };
  }
  if (whyUnused !== undefined)
    return { urgency: "notice", word: "Draining", why: `no new requests${check}` };
  const why = `still the last resort for requests, because no other instance can serve${check}`;
  return { urgency: "warning", word: "Draining", why };
}

export function instanceAddress({ address, ports }: InstancePageRow): string {
  if (address.kind === "unix") return `unix:${address.value}`;
  const host = address.value.includes(":") ? `[${address.value}]` : address.value;
  return `${host}:${ports[0]?.port ?? 0}`;
}
