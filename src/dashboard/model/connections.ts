import { formatCount, formatRate } from "./format-stats.ts";
import type { ConnectionStatsJson } from "./mesh.ts";

export type ConnectionLoad = Pick<
  ConnectionStatsJson,
  "open" | "sentBytesPerSecond" | "receivedBytesPerSecond"
>;
export type TrafficRates = {
  readonly perSecond?: number;
  readonly connections?: ConnectionLoad | undefined;
};

const BYTE_UNITS = ["B", "kB", "MB", "GB"];

/** The mean length of the time window over which rates are measured. */
const WINDOW_SECONDS = 15;

export function formatByteRate(perSecond: number): string {
  const power = BYTE_UNITS.filter((_, i) => i > 0 && perSecond >= 1_000 ** i).length;
  return `${formatRate(perSecond / 1_000 ** power)} ${BYTE_UNITS[power]}/s`;
}

function throughput({ sentBytesPerSecond, receivedBytesPerSecond }: ConnectionLoad): string {
  return formatByteRate(sentBytesPerSecond + receivedBytesPerSecond);
}

/** Whether the traffic flows over long-lived connections, so that the request rate would make it look idle. */
export function isConnectionTraffic({ perSecond = 0, connections }: TrafficRates): boolean {
  return perSecond < 1 && (connections?.open ?? 0) > 0;
}

/** Formats the byte rate for traffic over long-lived connections, and otherwise the request rate. */
export function formatActivity(row: TrafficRates): string {
  return row.connections && isConnectionTraffic(row)
    ? throughput(row.connections)
    : `${formatRate(row.perSecond)}/s`;
}

export function summarizeConnections(load: ConnectionLoad): string {
  return `${formatCount(load.open, "open connection")}, ${throughput(load)}`;
}

export function sumConnectionLoads(
  a: ConnectionLoad | undefined,
  b: ConnectionLoad | undefined,
): ConnectionLoad | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return {
    open: a.open + b.open,
    sentBytesPerSecond: a.sentBytesPerSecond + b.sentBytesPerSecond,
    receivedBytesPerSecond: a.receivedBytesPerSecond + b.receivedBytesPerSecond,
  };
}

/** The share of the recent connections, open or closed, that instances dropped. */
export function droppedConnectionShare(connections: ConnectionStatsJson | undefined): number {
  const { closes = [], open = 0 } = connections ?? {};
  const dropped = closes.find(({ reason }) => reason === "dropped");
  const all = closes.reduce((sum, one) => sum + one.perSecond, open / WINDOW_SECONDS);
  return dropped ? dropped.perSecond / all : 0;
}
