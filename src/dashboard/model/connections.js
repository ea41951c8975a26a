import { counted, rate } from "./format-stats.js";

/**
 * @typedef {import("./mesh.js").Connections} Connections
 * @typedef {Pick<Connections, "open" | "sentBytesPerSecond" | "receivedBytesPerSecond">} Load
 * @typedef {{ readonly perSecond?: number, readonly connections?: Load | undefined }} Activity
 */

const BYTE_UNITS = ["B", "kB", "MB", "GB"];

/** The mean length of the period that the rates cover. */
const WINDOW_SECONDS = 15;

/** @param {number} perSecond */
export function byteRate(perSecond) {
  const power = BYTE_UNITS.filter((_, i) => i > 0 && perSecond >= 1_000 ** i).length;
  return `${rate(perSecond / 1_000 ** power)} ${BYTE_UNITS[power]}/s`;
}

/** @param {Load} load */
function throughput({ sentBytesPerSecond, receivedBytesPerSecond }) {
  return byteRate(sentBytesPerSecond + receivedBytesPerSecond);
}

/** Whether the traffic flows over long-lived connections, so that the request rate would make it look idle. @param {Activity} row */
export function isConnectionTraffic({ perSecond = 0, connections }) {
  return perSecond < 1 && (connections?.open ?? 0) > 0;
}

/** The most informative rate, with its unit. @param {Activity} row */
export function activity(row) {
  return row.connections && isConnectionTraffic(row)
    ? throughput(row.connections)
    : `${rate(row.perSecond)}/s`;
}

/** @param {Load} load */
export function connectionSummary(load) {
  return `${counted(load.open, "open connection")}, ${throughput(load)}`;
}

/** @param {Load | undefined} a @param {Load | undefined} b @returns {Load | undefined} */
export function sumOfLoads(a, b) {
  if (a === undefined || b === undefined) return a ?? b;
  return {
    open: a.open + b.open,
    sentBytesPerSecond: a.sentBytesPerSecond + b.sentBytesPerSecond,
    receivedBytesPerSecond: a.receivedBytesPerSecond + b.receivedBytesPerSecond,
  };
}

/** The share of the recent connections, open or closed, that instances dropped. @param {Connections | undefined} connections */
export function droppedShare(connections) {
  const { closes = [], open = 0 } = connections ?? {};
  const dropped = closes.find(({ reason }) => reason === "dropped");
  const all = closes.reduce((sum, one) => sum + one.perSecond, open / WINDOW_SECONDS);
  return dropped ? dropped.perSecond / all : 0;
}
