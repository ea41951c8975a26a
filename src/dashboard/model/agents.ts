import { abbreviate, formatSeconds } from "./format-stats.ts";
import { type AdminPageBodies, shortServiceName } from "./mesh.ts";
import { compareNames } from "./sorting.ts";
import { shortIdentity } from "./token.ts";
import { byUrgency, type StateLabel } from "./trouble.ts";

export type AgentPageRow = AdminPageBodies["agents"][number];
export type ClusterMemberRow = AdminPageBodies["members"]["members"][number];

/** An agent counts as behind after this lag. Updates normally arrive within milliseconds. */
const LATE_MS = 2_000;

export function agentStateLabel({
  state,
  lagMs,
  versionsBehind,
  lastRejection,
}: AgentPageRow): StateLabel {
  const isOnItsWay = state === "stale" && lagMs < LATE_MS;
  if (state === "synced" || isOnItsWay) return { urgency: "fine", word: "Up to date", why: "" };
  if (state === "nacked") {
    return {
      urgency: "error",
      word: "Update rejected",
      why: lastRejection || "the agent rejected an update",
    };
  }
  if (state === "disconnected") {
    return { urgency: "warning", word: "Disconnected", why: "using its last known endpoints" };
  }
  if (state === "held") {
    const why = "keeping old endpoints until the control plane has a complete list";
    return { urgency: "notice", word: "Holding", why };
  }
  const why = `${versionsBehind} versions behind, for ${formatSeconds(lagMs)}`;
  return { urgency: "warning", word: "Behind", why };
}

/** Names what an agent stands for: a gateway's Route, the services that it serves, or else its identity. */
export function agentSubject({ gatewayRoute, services = [], identity = "" }: AgentPageRow): string {
  if (gatewayRoute !== undefined) return `gateway for ${shortServiceName(gatewayRoute)}`;
  if (services.length > 0) return abbreviate(services.map(shortServiceName));
  return shortServiceName(shortIdentity(identity));
}

export function sortedAgents(agents: readonly AgentPageRow[]): AgentPageRow[] {
  return agents.toSorted(
    (a, b) => byUrgency(agentStateLabel(a), agentStateLabel(b)) || compareNames(a.id, b.id),
  );
}
