import { h } from "preact";
import { latency, percent, rate, success } from "../model/figures.js";
import { asSeen } from "../model/mesh.js";
import { successOf } from "../model/sorting.js";
import { Figure, Mark } from "./parts.js";
import { sortableTable } from "./sortable-table.js";

/** @typedef {import("../model/mesh.js").ServiceTraffic["operations"][number]} Operation */

/** @type {readonly import("./sortable-table.js").Column<Operation & Partial<import("../model/mesh.js").Figures>>[]} */
const COLUMNS = [
  ["Operation", false, ({ name }) => name],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successOf],
  ["p50 ms", true, ({ p50Ms }) => p50Ms],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
  ["Errors"],
];

/**
 * The methods and paths of a service that are called now, failing ones first.
 * @param {{ operations: readonly Operation[] }} props
 */
export function Operations({ operations }) {
  if (operations.length === 0) return null;
  return h("section", { class: "operations" }, [
    h("h2", {}, "Operations"),
    sortableTable({
      label: "Operations",
      columns: COLUMNS,
      kind: "neighbours",
      rows: operations.map(asSeen),
      row: ({ name, requests, ...figures }) =>
        h("tr", { key: name }, [
          h("th", { scope: "row" }, name),
          h(Figure, { label: "Requests", unit: "/s" }, rate(figures.perSecond)),
          h(Figure, { label: "Success", unit: " %" }, success(figures)),
          h(Figure, { label: "p50", unit: " ms" }, latency(figures.p50Ms)),
          h(Figure, { label: "p99", unit: " ms" }, latency(figures.p99Ms)),
          h("td", { class: "trouble" }, [
            (figures.failedShare ?? 0) > 0 && h(Mark, { urgency: "error" }),
            requests?.causes.map(({ share, text }) => `${percent(share)} ${text}`).join(", "),
          ]),
        ]),
    }),
  ]);
}
