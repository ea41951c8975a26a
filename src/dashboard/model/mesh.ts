import type * as admin from "../../api/admin-pages.ts";

/** The admin port's response types, imported from the server so that a renamed field fails the type check. */
export type Pages = admin.JsonDecoded<admin.AdminPages>;
export type Stats = admin.StatsJson;
export type Connections = NonNullable<admin.TrafficStatsRow["connections"]>;
type Alarm = Pages["alarms"]["alarms"][number];
export type Service = Pages["traffic"]["services"][number] & { readonly alarms?: readonly Alarm[] };
export type ServiceName = Pick<Service, "namespace" | "name">;
export type ServiceTraffic = Pages["traffic?"];
export type Instance = Pages["instances?"][number];
export type MeshEvent = Pages["events"][number];
export type Status = Pages["status"];
export type Trends = Pages["trends"];

export function serviceKey({ namespace, name }: ServiceName): string {
  return `${namespace}/${name}`;
}

/** Omits the `default` namespace. */
export function shortName(key: string): string {
  return key.replace(/^default\//, "");
}

/** Replaces a row's per-attempt statistics with the per-request statistics that callers observed. */
export function withRequestStats<Row extends { readonly requests?: admin.RequestsRow | undefined }>(
  row: Row,
): Row & Partial<Stats> {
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

export function allWithRequestStats(services: readonly Service[]): Service[] {
  return services.map((service) => ({
    ...withRequestStats(service),
    callers: service.callers.map(withRequestStats),
  }));
}

export function withAlarms(services: readonly Service[], alarms: readonly Alarm[]): Service[] {
  const bySubject = new Map<string, Alarm[]>();
  for (const alarm of alarms.filter(({ rule }) => rule.startsWith("service-"))) {
    bySubject.set(alarm.subject, [...(bySubject.get(alarm.subject) ?? []), alarm]);
  }
  return services.map((service) => ({
    ...service,
    alarms: bySubject.get(shortName(serviceKey(service))) ?? [],
  }));
}
