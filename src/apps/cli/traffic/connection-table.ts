import type { ConnectionStats } from "../../../telemetry/core/recent-connections.ts";
import { type Column, formatTable } from "../table.ts";
import { rateText } from "./traffic-table.ts";

/** A service, an instance or a caller. */
interface Named {
  readonly name: string;
  readonly connections?: ConnectionStats;
}

const BYTE_UNITS: readonly string[] = ["B", "kB", "MB", "GB"];

const COLUMNS: readonly Column<ConnectionStats & Named>[] = [
  { title: "CONNECTIONS", text: ({ name }) => name },
  { title: "OPEN", text: ({ open }) => String(open), isNumeric: true },
  { title: "NEW/S", text: (row) => rateText(row.openedPerSecond), isNumeric: true },
  { title: "SENT/S", text: (row) => bytesText(row.sentBytesPerSecond), isNumeric: true },
  { title: "RECEIVED/S", text: (row) => bytesText(row.receivedBytesPerSecond), isNumeric: true },
  {
    title: "CLOSED/S",
    text: ({ closes }) =>
      closes.map(({ reason, perSecond }) => `${rateText(perSecond)} ${reason}`).join(", "),
  },
];

/** Formats the rows that have TCP or WebSocket connections. @returns a list with one table, or an empty list */
export function connectionTables(all: readonly Named[], hasColours: boolean): string[] {
  const rows = all.flatMap(({ name, connections }) =>
    connections ? { name, ...connections } : [],
  );
  return rows.length === 0 ? [] : [formatTable(COLUMNS, rows, hasColours)];
}

function bytesText(bytes: number): string {
  const power = Math.max(
    0,
    BYTE_UNITS.findLastIndex((_, i) => bytes >= 1_000 ** i),
  );
  return `${rateText(bytes / 1_000 ** power)} ${BYTE_UNITS[power]}`;
}
