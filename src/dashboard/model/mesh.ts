import type * as admin from "../../api/admin-pages.ts";

/** The admin port's response types, imported from the server so that a renamed field fails the type check. */
export type AdminPageBodies = admin.JsonDecoded<admin.AdminPages>;
export type TrafficStatsJson = admin.StatsJson;
export type ConnectionStatsJson = NonNullable<admin.TrafficStatsRow["connections"]>;
type Alarm = admin.ProblemRow;
export type ServiceOverview = AdminPageBodies["traffic"]["services"][number] & {
  /** The problems that the replica has found, whether or not their alarms fire yet. */
  readonly alarms?: readonly Alarm[];
  /** The rate of attempts at the service's own instances, once `perSecond` counts requests. */
  readonly attemptsPerSecond?: number | undefined;
  /** The share of those attempts that failed, including the failures that retries hid. */
  readonly attemptsFailedShare?: number | undefined;
  /** Whether a gateway has the name of this Route. */
  readonly isGateway?: boolean;
};
export type ServiceName = Pick<ServiceOverview, "namespace" | "name">;
export type ServiceTraffic = AdminPageBodies["traffic?"];
export type InstancePageRow = AdminPageBodies["instances?"][number];
export type MeshEvent = AdminPageBodies["events"][number];
export type ServerStatusPage = AdminPageBodies["status"];
export type TrafficTrends = AdminPageBodies["trends"];

export function serviceKey({ namespace, name }: ServiceName): string {
  return `${namespace}/${name}`;
}

/** Omits the `default` namespace. */
export function shortServiceName(key: string): string {
  return key.replace(/^default\//, "");
}

/** Replaces a row's per-attempt statistics with the per-request statistics that callers observed. */
export function withRequestStats<Row extends { readonly requests?: admin.RequestsRow | undefined }>(
  row: Row,
): Row & Partial<TrafficStatsJson> {
  if (row.requests === undefined) return row;
  const { perSecond, p50Ms, p95Ms, p99Ms, clientErrorShare, ...shares } = row.requests;
  const { serverErrorShare, refusedShare, abandonedShare, noResponseShare } = shares;
  const failedShare = Math.min(
    1,
    serverErrorShare + refusedShare + abandonedShare + noResponseShare,
  );
  return { ...row, perSecond, p50Ms, p95Ms, p99Ms, failedShare, refusedShare: clientErrorShare };
}

/**
 * Returns an instance's statistics with the higher of two failure shares: attempts include failures that
 * retries hid, and requests include those that callers abandoned.
 */
export function instanceStats(attempts: ServiceTraffic["endpoints"][number]) {
  const { failedShare, p99Ms } = withRequestStats(attempts);
  return { ...attempts, p99Ms, failedShare: Math.max(failedShare, attempts.failedShare) };
}

export function allWithRequestStats(services: readonly ServiceOverview[]): ServiceOverview[] {
  return services.map((service) => ({
    ...withRequestStats(service),
    attemptsPerSecond: service.perSecond,
    attemptsFailedShare: service.failedShare,
    callers: service.callers.map(withRequestStats),
  }));
}

/**
 * Adds up the request rates. A request counts once, although it appears at both a service and its import after a
 * failover, and at both a Route without instances and the Route's backend.
 */
export function totalPerSecond(services: readonly ServiceOverview[]): number {
  const imported = new Map<string, number>();
  for (const service of services) {
    if (service.region === undefined) continue;
    const origin = serviceKey(service).slice(0, -`--${service.region}`.length);
    imported.set(origin, (imported.get(origin) ?? 0) + (service.perSecond ?? 0));
  }
  return services.reduce((sum, service) => {
    if (service.isRouted) return sum;
    const { perSecond = 0, attemptsPerSecond = 0 } = service;
    const elsewhere = Math.max(0, perSecond - attemptsPerSecond);
    return sum + perSecond - Math.min(elsewhere, imported.get(serviceKey(service)) ?? 0);
  }, 0);
}

export function withGateways(
  services: readonly ServiceOverview[],
  gateways: readonly string[],
): ServiceOverview[] {
  return services.map((service) =>
    service.isRouted && gateways.includes(serviceKey(service))
      ? { ...service, isGateway: true }
      : service,
  );
}

/** Names the kind of a service that needs no instances; `undefined` for any other service. */
export function serviceRole({
  externalEndpoints,
  isGateway,
  isRouted,
}: ServiceOverview): string | undefined {
  if (externalEndpoints !== undefined) return "external";
  if (isGateway) return "gateway";
  return isRouted && "Route only";
}

export function withAlarms(
  services: readonly ServiceOverview[],
  { alarms = [], pending = [] }: Partial<AdminPageBodies["alarms"]> = {},
): ServiceOverview[] {
  const bySubject = new Map<string, Alarm[]>();
  for (const alarm of [...alarms, ...pending]) {
    if (!alarm.isPresent || !alarm.rule.startsWith("service-")) continue;
    bySubject.set(alarm.subject, [...(bySubject.get(alarm.subject) ?? []), alarm]);
  }
  return services.map((service) => ({
    ...service,
    alarms: bySubject.get(shortServiceName(serviceKey(service))) ?? [],
  }));
}
