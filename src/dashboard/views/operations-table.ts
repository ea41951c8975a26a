import { h } from "preact";
import { latency, percent, rate, success } from "../model/format-stats.ts";
import { asSeen, type ServiceTraffic, type Stats } from "../model/mesh.ts";
import { successOf } from "../model/sorting.ts";
import { Mark, NumericCell } from "./parts.ts";
import { type Column, sortableTable } from "./sortable-table.ts";

type Operation = ServiceTraffic["operations"][number];

const COLUMNS: readonly Column<Operation & Partial<Stats>>[] = [
  ["Operation", false, ({ name }) => name],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successOf],
  ["p50 ms", true, ({ p50Ms }) => p50Ms],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
  ["Errors"],
];

/** The methods and paths of a service that are called now, failing ones first. */
export function Operations({ operations }: { operations: readonly Operation[] }) {
  if (operations.length === 0) return null;
  return h("section", { class: "operations" }, [
    h("h2", {}, "Operations"),
    sortableTable({
      label: "Operations",
      columns: COLUMNS,
      kind: "neighbours",
      rows: operations.map(asSeen),
      row: ({ name, requests, ...stats }) =>
        h("tr", { key: name }, [
          h("th", { scope: "row" }, name),
          h(NumericCell, { label: "Requests", unit: "/s" }, rate(stats.perSecond)),
          h(NumericCell, { label: "Success", unit: " %" }, success(stats)),
          h(NumericCell, { label: "p50", unit: " ms" }, latency(stats.p50Ms)),
          h(NumericCell, { label: "p99", unit: " ms" }, latency(stats.p99Ms)),
          h("td", { class: "trouble" }, [
            (stats.failedShare ?? 0) > 0 && h(Mark, { urgency: "error" }),
            requests?.causes.map(({ share, text }) => `${percent(share)} ${text}`).join(", "),
          ]),
        ]),
    }),
  ]);
}
