import { formatCountOf } from "../../../shared/core/counted.ts";
import { formatRequestResult } from "../../../shared/core/request-outcome.ts";
import { type Column, formatTable } from "../table.ts";
import { connectionTables } from "./connection-table.ts";
import {
  type MeshServiceDetail,
  type MeshServiceStats,
  type RequestOutcomes,
  type RetriedCauses,
  withRequestRates,
} from "./mesh-rates.ts";
import type { TrafficRates } from "./traffic-rates.ts";
import { RATE_COLUMNS, rateText } from "./traffic-table.ts";

/** A service, or one of its instances. */
interface Row extends TrafficRates, RetriedCauses {
  readonly name: string;
  /** For a service, the serving and total instance counts; for an instance, its state. */
  readonly instances: string;
  readonly retriesPerSecond?: number;
  readonly ejectedBy?: number;
  readonly requests?: RequestOutcomes;
}

/** The number of error causes that fit on one line. */
const MAX_CAUSES = 2;

const ERRORS: Column<Pick<Row, "requests" | "retried">> = {
  title: "ERRORS",
  text: ({ requests, retried = [] }) => {
    const texts = (causes: typeof retried): string[] =>
      causes.map((one) => `${shareText(one.share)} ${formatRequestResult(one)}`);
    return [
      ...texts(requests?.causes ?? []).slice(0, MAX_CAUSES),
      ...texts(retried.slice(0, 1)).map((text) => `${text} (retried)`),
    ].join(", ");
  },
};

const RETRIES: Column<{ readonly retriesPerSecond?: number }> = {
  title: "RETRIES/S",
  text: ({ retriesPerSecond: rate }) => (rate === undefined ? "" : rateText(rate)),
  isNumeric: true,
};

const SERVICES: readonly Column<Row>[] = [
  { title: "SERVICE", text: ({ name }) => name },
  { title: "INSTANCES", text: ({ instances }) => instances, isNumeric: true },
  ...RATE_COLUMNS,
  RETRIES,
];

const OPERATIONS: readonly Column<Omit<Row, "instances">>[] = [
  { title: "OPERATION", text: ({ name }) => name },
  ...RATE_COLUMNS.filter(({ title }) => title !== "IN FLIGHT"),
  ERRORS,
];

const INSTANCES: readonly Column<Row>[] = [
  ...SERVICES,
  { title: "EJECTED BY", text: ({ ejectedBy = 0 }) => agentsText(Math.round(ejectedBy)) },
  ERRORS,
];

const CALLERS: readonly Column<MeshServiceDetail["callers"][number]>[] = [
  { title: "CALLER", text: ({ source }) => source || "others" },
  ...RATE_COLUMNS,
  RETRIES,
  ERRORS,
];

const NO_RATES = {
  requestsPerSecond: 0,
  successRate: null,
  inFlight: 0,
  p50Ms: null,
  p95Ms: null,
  p99Ms: null,
};

export function serviceStatsTables(
  services: readonly MeshServiceStats[],
  hasColours: boolean,
): string {
  const named = services.map((one) => ({ ...one, name: one.service }));
  return [
    formatTable([...SERVICES, ERRORS], services.map(serviceRow), hasColours),
    ...connectionTables(named, hasColours),
  ].join("\n");
}

export function serviceDetailTables(detail: MeshServiceDetail, hasColours: boolean): string {
  const instances = detail.instances.map((one): Row => {
    // Show the lower of two success rates, because each rate misses some failures. The rate per attempt misses calls
    // that the caller abandoned, and the rate per request misses failed attempts that were retried.
    const seen = withRequestRates(one);
    const successRate = one.successRate && Math.min(one.successRate, seen.successRate ?? 1);
    const { requestsPerSecond } = one;
    return { ...seen, requestsPerSecond, successRate, name: `  ${one.id}`, instances: one.state };
  });
  const service = formatTable(INSTANCES, [serviceRow(detail), ...instances], hasColours);
  const operations = detail.operations.map((one) => withRequestRates({ ...NO_RATES, ...one }));
  const callers = detail.callers.map(withRequestRates);
  const named = [
    { ...detail, name: detail.service },
    ...detail.instances.map((one) => ({ ...one, name: `  ${one.id}` })),
    ...detail.callers.map((one) => ({ ...one, name: `from ${one.source || "others"}` })),
  ];
  return [
    service,
    ...connectionTables(named, hasColours),
    ...(operations.length === 0 ? [] : [formatTable(OPERATIONS, operations, hasColours)]),
    ...(callers.length === 0 ? [] : [formatTable(CALLERS, callers, hasColours)]),
  ].join("\n");
}

function serviceRow(service: MeshServiceStats): Row {
  const { servingCount, instanceCount, externalEndpointCount } = service;
  const instances =
    externalEndpointCount === undefined
      ? `${servingCount}/${instanceCount}`
      : `${externalEndpointCount} external`;
  return { ...withRequestRates(service), name: service.service, instances };
}

/** Formats a fraction as a percentage of at least 0.1 %, so that rare failures stay visible. */
function shareText(share: number): string {
  return `${rateText(Math.max(0.1, share * 100))} %`;
}

function agentsText(count: number): string {
  return count === 0 ? "" : formatCountOf(count, "agent");
}
