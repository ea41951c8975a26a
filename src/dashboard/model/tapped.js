/**
 * @typedef {import("./mesh.js").Pages["tap?"]} Batch
 * @typedef {Batch["requests"][number]} Request
 *
 * @typedef {object} Tapped What the polls of a tap have brought so far.
 * @property {readonly (Request & { readonly number: number })[]} rows the newest first
 * @property {number} leftOut in all looks
 * @property {readonly string[]} agentIds of the last poll
 * @property {readonly string[]} gaps of the last poll
 * @property {number} [atMs] of the last poll
 * @property {number | undefined} [missedUntilMs] the end of the last time in which requests were not seen
 */

/** Some screens full. */
const MAX_ROWS = 200;

/** Agents end a tap without a poll for so long, as in a hidden tab. */
const TAP_ENDS_AFTER_MS = 5_000;

/** @type {Tapped} */
export const NO_REQUESTS = { rows: [], leftOut: 0, agentIds: [], gaps: [] };

/** @param {Tapped} tapped @param {Batch} look @param {number} nowMs @returns {Tapped} */
export function withBatch(tapped, { requests, leftOut, agentIds, gaps }, nowMs) {
  const last = tapped.rows[0]?.number ?? 0;
  const added = requests.map((request, i) => ({ ...request, number: last + i + 1 })).reverse();
  const hadEnded = nowMs - (tapped.atMs ?? nowMs) > TAP_ENDS_AFTER_MS;
  const isAgentBack = gaps.length < tapped.gaps.length;
  return {
    rows: [...added, ...tapped.rows].slice(0, MAX_ROWS),
    leftOut: tapped.leftOut + leftOut,
    agentIds,
    gaps: gaps.map(({ message }) => message),
    atMs: nowMs,
    missedUntilMs: hadEnded || isAgentBack ? nowMs : tapped.missedUntilMs,
  };
}

/** As in the lines of `weir tap`. @param {Request} request */
export function notesOf({ grpcCode, outcome = "success", refusedBy, flags, attempts }) {
  const end = refusedBy === undefined ? outcome.replace("_", " ") : `refused by ${refusedBy}`;
  const tries = attempts > 1 && `${attempts} attempts`;
  return [grpcCode, end !== "success" && end, flags, tries].filter(Boolean).join(", ");
}
