/**
 * The server's own types, so that a renamed field fails the type check.
 * @import { AdminPages, Received } from "../../ports/admin-pages.ts"
 * @typedef {Received<AdminPages>} Pages
 * @typedef {import("../../ports/admin-pages.ts").Stats} Stats
 * @typedef {import("../../ports/admin-pages.ts").RequestsRow} Requests
 * @typedef {NonNullable<import("../../ports/admin-pages.ts").FiguresRow["connections"]>} Connections
 * @typedef {Pages["alarms"]["alarms"][number]} Alarm
 * @typedef {Pages["traffic"]["services"][number] & { readonly alarms?: readonly Alarm[] }} Service
 * @typedef {Pages["traffic?"]} ServiceTraffic
 * @typedef {Pages["instances?"][number]} Instance
 * @typedef {Pages["events"][number]} MeshEvent
 * @typedef {Pages["status"]} Status
 * @typedef {Pages["trends"]} Trends
 */

/** @param {{ readonly namespace: string, readonly name: string }} service */
export function keyOf({ namespace, name }) {
  return `${namespace}/${name}`;
}

/** A service's name as people write it: the namespace only when it is not `default`. @param {string} key */
export function shortName(key) {
  return key.replace(/^default\//, "");
}

/**
 * A row with what its callers saw in place of its attempts.
 * @template {{ readonly requests?: Requests | undefined }} Row
 * @param {Row} row
 * @returns {Row & Partial<Stats>}
 */
export function asSeen(row) {
  if (row.requests === undefined) return row;
  const { perSecond, p50Ms, p95Ms, p99Ms, clientErrorShare, ...shares } = row.requests;
  const { serverErrorShare, refusedShare, abandonedShare, noResponseShare } = shares;
  const failedShare = Math.min(
    1,
    serverErrorShare + refusedShare + abandonedShare + noResponseShare,
  );
  return { ...row, perSecond, p50Ms, p95Ms, p99Ms, failedShare, refusedShare: clientErrorShare };
}

/**
 * Attempts show the failures that retries hid, and requests what callers gave up on.
 * @param {ServiceTraffic["endpoints"][number]} attempts
 */
export function instanceAsSeen(attempts) {
  const { failedShare, p99Ms } = asSeen(attempts);
  return { ...attempts, p99Ms, failedShare: Math.max(failedShare, attempts.failedShare) };
}

/** @param {readonly Service[]} services @returns {Service[]} */
export function allAsSeen(services) {
  return services.map((service) => ({ ...asSeen(service), callers: service.callers.map(asSeen) }));
}

/** @param {readonly Service[]} services @param {readonly Alarm[]} alarms @returns {Service[]} */
export function withAlarms(services, alarms) {
  /** @type {Map<string, Alarm[]>} */
  const bySubject = new Map();
  for (const alarm of alarms.filter(({ rule }) => rule.startsWith("service-"))) {
    bySubject.set(alarm.subject, [...(bySubject.get(alarm.subject) ?? []), alarm]);
  }
  return services.map((service) => ({
    ...service,
    alarms: bySubject.get(shortName(keyOf(service))) ?? [],
  }));
}
