import { seconds } from "./format-stats.js";

/**
 * @typedef {object} EventText
 * @property {import("./trouble.js").Urgency} urgency
 * @property {string} word
 * @property {string} cause
 */

/** @type {Readonly<Record<string, EventText>>} */
const TEXTS = {
  healthy: { urgency: "fine", word: "Healthy", cause: "its health check succeeds again" },
  unhealthy: { urgency: "error", word: "Unhealthy", cause: "its health check fails" },
  draining: {
    urgency: "notice",
    word: "Draining",
    cause: "it is leaving, or an operator drained it",
  },
  undrained: { urgency: "fine", word: "Undrained", cause: "the drain was taken back" },
  deregistered: { urgency: "notice", word: "Left", cause: "it deregistered" },
  superseded: { urgency: "notice", word: "Replaced", cause: "a newer process took its name" },
  evicted: { urgency: "warning", word: "Evicted", cause: "an operator removed it" },
  thawed: { urgency: "fine", word: "Thawed", cause: "silent instances expire again" },
};

/** What an event was, and why it happened. @param {import("./mesh.js").MeshEvent} event @returns {EventText} */
export function eventText({ kind, address, leaseMs, reason }) {
  if (kind === "joined") {
    return { urgency: "fine", word: "Joined", cause: `it registered ${address}` };
  }
  if (kind === "expired") {
    const cause = `no renewal within its lease of ${seconds(leaseMs)}, or its port is closed`;
    return { urgency: "error", word: "Expired", cause };
  }
  if (kind === "silent") {
    const cause = `no renewal for ${seconds(leaseMs)}; it is kept, because expiry is frozen`;
    return { urgency: "warning", word: "Silent", cause };
  }
  if (kind === "frozen") return { urgency: "warning", word: "Frozen", cause: reason };
  // A newer server may know more than this page.
  return TEXTS[kind] ?? { urgency: "notice", word: kind, cause: reason };
}

/** Whether an event is more than the coming and going of deploys. @param {import("./mesh.js").MeshEvent} event */
export function isTrouble(event) {
  return ["error", "warning"].includes(eventText(event).urgency);
}
