import { seconds } from "./format-stats.js";

/**
 * @typedef {import("./mesh.js").Pages["agents"][number]} Agent
 * @typedef {import("../../api/cluster.ts").ClusterMember} Member
 */

/** An update takes some milliseconds to arrive; what takes longer than this is late. */
const LATE_MS = 2_000;

/**
 * How up to date an agent is, and why it is not.
 * @param {Agent} agent
 * @returns {{ readonly urgency: import("./trouble.js").Urgency, readonly word: string, readonly why: string }}
 */
export function agentState({ state, lagMs, versionsBehind, lastRejection }) {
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
  const why = `${versionsBehind} versions behind, for ${seconds(lagMs)}`;
  return { urgency: "warning", word: "Behind", why };
}

/** @type {readonly import("./trouble.js").Urgency[]} */
const ORDER = ["error", "warning", "notice", "fine"];

/** Those with trouble first. @param {readonly Agent[]} agents */
export function sortedAgents(agents) {
  return [...agents].sort((a, b) => rank(a) - rank(b) || (a.id < b.id ? -1 : 1));
}

/** @param {Agent} agent */
function rank(agent) {
  return ORDER.indexOf(agentState(agent).urgency);
}
