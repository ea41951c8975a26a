import type {
  AdminPages,
  HistoryRow,
  RequestsRow,
  ServiceRow,
  StatsJson,
  TrafficStatsRow,
} from "../../../api/admin-pages.ts";
import type { RegisteredService } from "../../../registry/core/record.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { formatRequestResult } from "../../../shared/core/request-outcome.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { ConnectionStats } from "../../../telemetry/core/recent-connections.ts";
import type { CurrentTrafficFigures } from "../../../telemetry/core/recent-traffic.ts";
import type { RequestStats } from "../../../telemetry/core/request-stats.ts";
import type { ServiceTrafficStats } from "../../../telemetry/core/service-traffic-stats.ts";
import type { TrafficPoint } from "../../../telemetry/core/traffic-series.ts";
import type { TrafficStore } from "../../../telemetry/core/traffic-store.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";

/** A registered service, an external service, an import, or a service that has only resources. */
export interface ListedService
  extends Pick<RegisteredService, "key" | "namespace" | "name" | "states" | "defaults">,
    Pick<ServiceRow, "configuredBy" | "isRouted"> {
  readonly records: { readonly size: number };
  readonly region?: string | undefined;
  readonly importProblem?: string | undefined;
  readonly externalEndpoints?: ServiceRow["externalEndpoints"];
}

/** The costs of one row of figures and of one service's trend, relative to a typical item of `EventLoopPacer`. */
const FIGURES_COST = 2;
const TREND_COST = 5;

export async function trafficPage(
  traffic: MeshTraffic,
  services: readonly ListedService[],
): Promise<HttpAnswer<AdminPages["traffic"]>> {
  const rowOf = (service: ListedService): ServiceRow => {
    const nowMs = traffic.clock.nowMs();
    const { key, namespace, name, records, states, defaults, region, importProblem } = service;
    const stats = traffic.of(key);
    return {
      namespace,
      name,
      ...(region && { region }),
      ...(importProblem && { importProblem }),
      ...(service.externalEndpoints && { externalEndpoints: service.externalEndpoints }),
      ...(service.configuredBy && { configuredBy: service.configuredBy }),
      ...(service.isRouted && { isRouted: service.isRouted }),
      ...(stats?.hasEjected(nowMs) && { hasEjected: true as const }),
      instances: records.size,
      ...states,
      balancing: defaults?.policy ?? "",
      ...(stats && figuresAsJson(stats.figures(nowMs))),
      callers: callersAsJson(stats, nowMs),
    };
  };
  const rows = await new EventLoopPacer().map(
    services,
    rowOf,
    (_, { callers }) => (1 + callers.length) * FIGURES_COST,
  );
  return { status: 200, body: { services: rows } };
}

/**
 * Serves `/traffic?service=NAME`: one service's statistics by endpoint, caller and operation, and its history as rows
 * of `[Unix seconds, requests per second, failure ratio, p50 ms, p99 ms]`. The rate is `null` where it is unknown.
 */
export async function serviceTrafficPage(
  traffic: MeshTraffic,
  key: ServiceKey,
): Promise<HttpAnswer<AdminPages["traffic?"]>> {
  const { clock } = traffic;
  const stats = traffic.of(key);
  const rowOf = (id: string) =>
    (stats?.endpoints(clock.nowMs(), [id]) ?? []).map((one) => ({ id, ...figuresAsJson(one) }));
  const ids = stats?.endpointIds() ?? [];
  const endpoints = (await new EventLoopPacer().map(ids, rowOf, FIGURES_COST)).flat();
  const nowMs = clock.nowMs();
  const bootMs = clock.wallMs() - nowMs;
  const rows = (steps: "fine" | "coarse") =>
    (stats?.[steps].points(nowMs) ?? []).map((point) => asRow(point, bootMs));
  return {
    status: 200,
    body: {
      endpoints,
      callers: callersAsJson(stats, nowMs),
      operations: (stats?.operations(nowMs) ?? []).map(({ name, requests: of }) => ({
        name,
        requests: requestsAsJson(of),
      })),
      lastMinutes: rows("fine"),
      lastHour: rows("coarse"),
    },
  };
}

function callersAsJson(
  stats: ServiceTrafficStats | undefined,
  nowMs: number,
): ServiceRow["callers"] {
  return (stats?.callers(nowMs) ?? []).map((caller) => ({
    source: caller.source,
    ...figuresAsJson(caller),
    ...(caller.isEncrypted && { isEncrypted: true }),
  }));
}

function figuresAsJson({ traffic, requests, connections }: CurrentTrafficFigures): TrafficStatsRow {
  const { retried, ...numbers } = traffic;
  return {
    ...asJson(numbers),
    ...(retried.length > 0 && { retried: causesAsJson(retried) }),
    requests: requestsAsJson(requests),
    connections: connections && connectionsAsJson(connections),
  };
}

function connectionsAsJson({ open, closes, ...rates }: ConnectionStats): ConnectionStats {
  return {
    open,
    ...asJson(rates),
    closes: closes.map(({ reason, perSecond }) => ({
      reason,
      perSecond: roundForJson(perSecond) ?? 0,
    })),
  };
}

/** The number of history data points per minute. */
const STEPS = 6;

/** Serves `/trends`: each active service's request rate and failure ratio for every minute of the last hour. */
export async function trendsPage(
  store: TrafficStore,
  clock: Clock,
  services: readonly ListedService[],
): Promise<HttpAnswer<AdminPages["trends"]>> {
  const trendOf = ({ key }: ListedService) => {
    const nowMs = clock.nowMs();
    const steps = store.of(key, nowMs)?.coarse.points(nowMs) ?? [];
    const minutes: ReturnType<typeof minuteOf>[] = [];
    for (let end = steps.length; end > 0; end -= STEPS) {
      minutes.unshift(minuteOf(steps.slice(Math.max(0, end - STEPS), end)));
    }
    return [key, minutes] as const;
  };
  const trends = await new EventLoopPacer().map(services, trendOf, TREND_COST);
  return { status: 200, body: Object.fromEntries(trends.filter(([, all]) => all.length > 0)) };
}

function minuteOf(steps: readonly TrafficPoint[]): [perSecond: number | null, failedShare: number] {
  const knownCount = steps.filter(({ perSecond }) => perSecond !== undefined).length;
  let sum = 0;
  let failed = 0;
  for (const { perSecond = 0, failedShare } of steps) {
    sum += perSecond;
    failed += perSecond * failedShare;
  }
  return [roundForJson(sum / knownCount), roundForJson(sum === 0 ? 0 : failed / sum) ?? 0];
}

function asJson<Of extends { [Name in keyof Of]: number | undefined }>(stats: Of): StatsJson<Of> {
  return Object.fromEntries(
    Object.entries<number | undefined>(stats).map(([name, value]) => [name, roundForJson(value)]),
  ) as StatsJson<Of>;
}

function requestsAsJson(stats: RequestStats | undefined): RequestsRow | undefined {
  if (stats === undefined) return undefined;
  const { causes, ...numbers } = stats;
  return { ...asJson(numbers), causes: causesAsJson(causes) };
}

function causesAsJson(causes: RequestStats["causes"]): RequestsRow["causes"] {
  return causes.map((one) => ({
    ...one,
    share: roundForJson(one.share) ?? 0,
    text: formatRequestResult(one),
  }));
}

function asRow(
  { atMs, perSecond, failedShare, p50Ms, p99Ms }: TrafficPoint,
  bootMs: number,
): HistoryRow {
  const seconds = Math.round((bootMs + atMs) / 1_000);
  return [
    seconds,
    roundForJson(perSecond),
    roundForJson(failedShare) ?? 0,
    roundForJson(p50Ms),
    roundForJson(p99Ms),
  ];
}

/**
 * Rounds to four significant digits. Returns `null` for `undefined` and for infinity (a latency beyond the last
 * bucket), which JSON cannot represent.
 */
function roundForJson(value: number | undefined): number | null {
  return value === undefined || !Number.isFinite(value) ? null : Number(value.toPrecision(4));
}
