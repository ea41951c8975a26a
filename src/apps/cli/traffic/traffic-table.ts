import { formatDuration } from "../../../shared/core/duration-text.ts";
import { type Column, formatTable } from "../table.ts";
import type { ServiceRates, TrafficRates } from "./traffic-rates.ts";

interface Row extends TrafficRates {
  readonly name: string;
  readonly weight: string;
  readonly ejected: string;
}

export const RATE_COLUMNS: readonly Column<TrafficRates>[] = [
  { title: "REQ/S", text: ({ requestsPerSecond: rate }) => rateText(rate), isNumeric: true },
  { title: "SUCCESS", text: ({ successRate }) => successText(successRate), isNumeric: true },
  { title: "P50", text: ({ p50Ms }) => latencyText(p50Ms), isNumeric: true },
  { title: "P95", text: ({ p95Ms }) => latencyText(p95Ms), isNumeric: true },
  { title: "P99", text: ({ p99Ms }) => latencyText(p99Ms), isNumeric: true },
  { title: "IN FLIGHT", text: ({ inFlight }) => rateText(inFlight), isNumeric: true },
];

const COLUMNS: readonly Column<Row>[] = [
  { title: "SERVICE", text: ({ name }) => name },
  ...RATE_COLUMNS,
  { title: "WEIGHT", text: ({ weight }) => weight, isNumeric: true },
  { title: "EJECTED", text: ({ ejected }) => ejected },
];

export function trafficTable(services: readonly ServiceRates[], hasColours: boolean): string {
  const rows = services.flatMap((service): Row[] => [
    { ...service, name: service.service, weight: "", ejected: countText(service.ejections) },
    ...service.endpoints.map((endpoint) => ({
      ...endpoint,
      name: `  ${endpoint.id}`,
      weight: String(endpoint.weight),
    })),
  ]);
  return formatTable(COLUMNS, rows, hasColours);
}

function countText(ejections: number): string {
  return ejections === 0 ? "" : `${ejections} since the agent's start`;
}

export function rateText(rate: number): string {
  return String(rate < 9.95 ? Number(rate.toFixed(1)) : Math.round(rate));
}

/** Rounds down, so that a failure never shows as 100 %. */
function successText(rate: number | null): string {
  return rate === null ? "" : `${Math.floor(rate * 1_000 + 1e-6) / 10} %`;
}

export function latencyText(ms: number | null): string {
  if (ms === null) return "";
  return ms < 9.95 ? `${Number(ms.toFixed(1))}ms` : formatDuration(ms);
}
