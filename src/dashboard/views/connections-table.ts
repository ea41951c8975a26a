import { h } from "preact";
import {
  droppedConnectionShare,
  formatActivity,
  formatByteRate,
  isConnectionTraffic,
  summarizeConnections,
  type TrafficRates,
} from "../model/connections.ts";
import { formatRate } from "../model/format-stats.ts";
import type { ConnectionStatsJson, ServiceTraffic } from "../model/mesh.ts";
import { compareNames } from "../model/sorting.ts";
import { NumericCell, StatusIcon, TrafficHeading } from "./parts.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";

/** The table is above the charts, which must stay in sight. The instances that drop connections come first. */
const MAX_ROWS = 10;

const COLUMNS: readonly SortableColumn<ConnectionStatsJson & { id: string }>[] = [
  ["Instance", false, ({ id }) => id],
  ["Open", true, ({ open }) => open],
  ["New/s", true, ({ openedPerSecond }) => openedPerSecond],
  ["Sent", true, ({ sentBytesPerSecond }) => sentBytesPerSecond],
  ["Received", true, ({ receivedBytesPerSecond }) => receivedBytesPerSecond],
  ["Closed/s"],
];

export function ConnectionsTable({ endpoints }: { endpoints: ServiceTraffic["endpoints"] }) {
  const rows = endpoints
    .flatMap(({ id, connections }) => (connections ? [{ id, ...connections }] : []))
    .sort(
      (a, b) => droppedConnectionShare(b) - droppedConnectionShare(a) || compareNames(a.id, b.id),
    );
  if (rows.length === 0) return null;
  return h("section", { class: "operations" }, [
    h(TrafficHeading, { title: "Connections" }),
    sortableTable({
      label: "Connections",
      columns: COLUMNS,
      kind: "neighbours",
      rows,
      limit: MAX_ROWS,
      row: (row) =>
        h("tr", { key: row.id }, [
          h("th", { scope: "row" }, row.id),
          h(NumericCell, { label: "Open" }, String(row.open)),
          h(NumericCell, { label: "New", unit: "/s" }, formatRate(row.openedPerSecond)),
          h(NumericCell, { label: "Sent" }, formatByteRate(row.sentBytesPerSecond)),
          h(NumericCell, { label: "Received" }, formatByteRate(row.receivedBytesPerSecond)),
          h("td", { class: "trouble" }, [
            droppedConnectionShare(row) > 0 && h(StatusIcon, { urgency: "warning" }),
            row.closes
              .map(({ reason, perSecond }) => `${formatRate(perSecond)} ${reason}`)
              .join(", "),
          ]),
        ]),
    }),
  ]);
}

export function RateCell({ row }: { row: TrafficRates }) {
  if (row.connections === undefined || !isConnectionTraffic(row))
    return h(NumericCell, { label: "Requests", unit: "/s" }, formatRate(row.perSecond));
  const title = summarizeConnections(row.connections);
  return h(NumericCell, { label: "Traffic" }, h("span", { title }, formatActivity(row)));
}
