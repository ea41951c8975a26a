import { counted } from "../../../core/model/counted.ts";
import { type Column, table } from "../table.ts";
import type { ServiceMeshDetail, ServiceMeshRates } from "./mesh-rates.ts";
import type { TrafficRates } from "./traffic-rates.ts";
import { RATES, rateText } from "./traffic-table.ts";

/** A service, or one of its instances. */
interface Row extends TrafficRates {
  readonly name: string;
  /** How many can serve, or the state of this one. */
  readonly instances: string;
  readonly retriesPerSecond?: number;
  readonly ejectedBy?: number;
}

const RETRIES: Column<{ readonly retriesPerSecond?: number }> = {
  title: "RETRIES/S",
  text: ({ retriesPerSecond: rate }) => (rate === undefined ? "" : rateText(rate)),
  isFigure: true,
};

const SERVICES: readonly Column<Row>[] = [
  { title: "SERVICE", text: ({ name }) => name },
  { title: "INSTANCES", text: ({ instances }) => instances, isFigure: true },
  ...RATES,
  RETRIES,
];

const INSTANCES: readonly Column<Row>[] = [
  ...SERVICES,
  { title: "EJECTED BY", text: ({ ejectedBy = 0 }) => agentsText(Math.round(ejectedBy)) },
];

const CALLERS: readonly Column<ServiceMeshDetail["callers"][number]>[] = [
  { title: "CALLER", text: ({ source }) => source || "others" },
  ...RATES,
  RETRIES,
];

/** A line for each service. */
export function servicesText(services: readonly ServiceMeshRates[], hasColours: boolean): string {
  return table(SERVICES, services.map(serviceRow), hasColours);
}

/** A service with its instances below it, then its callers. */
export function detailText(detail: ServiceMeshDetail, hasColours: boolean): string {
  const instances = detail.instances.map((one): Row => {
    return { ...one, name: `  ${one.id}`, instances: one.state };
  });
  const service = table(INSTANCES, [serviceRow(detail), ...instances], hasColours);
  if (detail.callers.length === 0) return service;
  return `${service}\n${table(CALLERS, detail.callers, hasColours)}`;
}

function serviceRow(service: ServiceMeshRates): Row {
  const { servingCount, instanceCount } = service;
  return { ...service, name: service.service, instances: `${servingCount}/${instanceCount}` };
}

function agentsText(count: number): string {
  return count === 0 ? "" : counted(count, "agent");
}
