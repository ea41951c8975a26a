/**
 * How urgent the state of a service is.
 * @typedef {"error" | "warning" | "notice" | "fine"} Urgency
 * @typedef {{ readonly urgency: Urgency, readonly text: string }} Trouble
 */

import { droppedShare } from "./connections.js";
import { counted, failures } from "./format-stats.js";
import { keyOf } from "./mesh.js";

/** @type {readonly Urgency[]} */
const ORDER = ["error", "warning", "notice", "fine"];

/** From here on, failures are more than the odd bad request. */
const MANY_FAIL = 0.05;
const SOME_FAIL = 0.01;

/** Browsers drop a few requests whenever a page is left. */
const SOME_LEAVE = 0.1;

/** The default threshold of the alarm for dropped connections. */
const SOME_DROPPED = 0.1;

/** What is wrong with a service, the worst first. @param {import("./mesh.js").Service} service @returns {Trouble} */
export function troubleOf(service) {
  const seen = [
    ...instanceTroubles(service),
    ...failureTroubles(service),
    ...connectionTroubles(service),
  ];
  const found = [...seen, ...alarmTroubles(service)].sort(byUrgency);
  if (found.length === 0) return { urgency: "fine", text: "" };
  const urgency = found[0]?.urgency ?? "fine";
  return { urgency, text: found.map(({ text }) => text).join(", ") };
}

/** Of the services of a namespace. @param {readonly import("./mesh.js").Service[]} services @returns {Trouble} */
export function groupTrouble(services) {
  const troubles = services
    .map(troubleOf)
    .filter(({ urgency }) => urgency === "error" || urgency === "warning");
  const [worst] = troubles.sort(byUrgency);
  const all = counted(services.length, "service");
  return worst === undefined
    ? { urgency: "fine", text: all }
    : { urgency: worst.urgency, text: `${troubles.length} of ${all} degraded` };
}

/** @param {import("./mesh.js").Service} service @returns {Trouble[]} */
function alarmTroubles({ alarms = [] }) {
  return alarms.map(({ severity, rule }) => ({ urgency: severity, text: `alarm ${rule}` }));
}

/** Troubled ones first, then by name, so that rows stay where they are while figures change. @param {readonly import("./mesh.js").Service[]} services */
export function byTrouble(services) {
  return services
    .map((service) => ({ service, trouble: troubleOf(service) }))
    .sort(
      (a, b) => byUrgency(a.trouble, b.trouble) || (keyOf(a.service) < keyOf(b.service) ? -1 : 1),
    );
}

/** @param {import("./mesh.js").Service} service @returns {Trouble[]} */
function instanceTroubles({ instances, healthy, unhealthy, suspect, draining, perSecond = 0 }) {
  if (instances === 0) {
    return [{ urgency: perSecond > 0 ? "error" : "notice", text: "no instances" }];
  }
  if (healthy + suspect === 0) return [{ urgency: "error", text: "no usable instance" }];
  /** @type {Trouble[]} */
  const found = [];
  if (unhealthy > 0) found.push({ urgency: "warning", text: `${unhealthy} unhealthy` });
  if (suspect > 0) found.push({ urgency: "warning", text: `${suspect} without heartbeat` });
  if (draining > 0) found.push({ urgency: "notice", text: `${draining} draining` });
  return found;
}

/** @param {import("./mesh.js").Service} service @returns {Trouble[]} */
function failureTroubles({ failedShare: all = 0, requests }) {
  const { refusedShare = 0, abandonedShare = 0 } = requests ?? {};
  /** @type {[share: number, some: number, verb: string][]} */
  const kinds = [
    [all - refusedShare - abandonedShare, SOME_FAIL, "fail"],
    [refusedShare, SOME_FAIL, "refused by the mesh"],
    [abandonedShare, SOME_LEAVE, "abandoned"],
  ];
  return kinds
    .filter(([share, some]) => share >= some)
    .map(([failedShare, , verb]) => ({
      urgency: failedShare >= MANY_FAIL ? "error" : "warning",
      text: failures({ failedShare }, verb),
    }));
}

/** @param {import("./mesh.js").Service} service @returns {Trouble[]} */
function connectionTroubles({ connections }) {
  const failedShare = droppedShare(connections);
  if (failedShare < SOME_DROPPED) return [];
  return [{ urgency: "warning", text: failures({ failedShare }, "of connections dropped") }];
}

/** @param {Trouble} a @param {Trouble} b */
function byUrgency(a, b) {
  return ORDER.indexOf(a.urgency) - ORDER.indexOf(b.urgency);
}

/**
 * The state of an instance in words, and why it is so.
 * @param {Pick<import("./mesh.js").Instance, "state" | "weight" | "leaseMs">} instance
 * @param {Partial<import("./mesh.js").Stats>} figures
 * @returns {{ readonly urgency: Urgency, readonly word: string, readonly why: string }}
 */
export function instanceState({ state, weight, leaseMs }, { ejectedBy = 0 }) {
  const leftOut = Math.round(ejectedBy);
  if (state === "draining") {
    return { urgency: "notice", word: "Draining", why: "no new requests" };
  }
  if (state === "unhealthy") {
    return { urgency: "error", word: "Unhealthy", why: "the health check is failing" };
  }
  if (state === "suspect") {
    const why = `no heartbeat for ${leaseMs / 1_000} s, kept while lease expiry is frozen`;
    return { urgency: "warning", word: "Suspect", why };
  }
  if (leftOut > 0) {
    const why = `ejected by ${counted(leftOut, "agent")} after failures`;
    return { urgency: "warning", word: "Failing", why };
  }
  const why = weight === 0 ? "weight 0: no new requests" : "";
  return { urgency: weight === 0 ? "notice" : "fine", word: "Healthy", why };
}
