/**
 * The server's own types, so that a renamed field fails the type check.
 * @import { AdminPages, Received } from "../../ports/admin-pages.ts"
 * @typedef {Received<AdminPages>} Pages
 * @typedef {import("../../ports/admin-pages.ts").Figures} Figures
 * @typedef {Pages["traffic"]["services"][number]} Service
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
