import type { ServiceKey } from "../../../core/model/names.ts";
import type { RegisteredService } from "../../../core/registry/record.ts";
import type { TrafficFigures } from "../../../core/telemetry/recent-traffic.ts";
import type { TrafficBook } from "../../../core/telemetry/traffic-book.ts";
import type { TrafficPoint } from "../../../core/telemetry/traffic-series.ts";
import type { AdminPages, Figures, HistoryRow, ServiceRow } from "../../../ports/admin-pages.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { HttpAnswer } from "../../../ports/http-answer.ts";

/** `/traffic`: all services, with their instances by state and what their clients see now. */
export function trafficPage(
  book: TrafficBook,
  clock: Clock,
  services: readonly RegisteredService[],
): HttpAnswer<AdminPages["traffic"]> {
  const nowMs = clock.nowMs();
  const figures = new Map(book.services(nowMs).map(({ key, ...of }) => [key, of]));
  const body = services.map(({ key, namespace, name, records, states, defaults }) => {
    const now = figures.get(key);
    return {
      namespace,
      name,
      instances: records.size,
      ...states,
      balancing: defaults?.policy ?? "",
      ...(now && asJson(now)),
      callers: callersAsJson(book, key, nowMs),
    };
  });
  return { status: 200, body: { services: body } };
}

/**
 * `/traffic?service=NAME`: one service by endpoint and by caller, and its history as rows of
 * `[seconds since 1970, requests a second, share that failed, p50 ms, p99 ms]`.
 */
export function serviceTrafficPage(
  book: TrafficBook,
  clock: Clock,
  key: ServiceKey,
): HttpAnswer<AdminPages["traffic?"]> {
  const nowMs = clock.nowMs();
  const bootMs = clock.wallMs() - nowMs;
  const rows = (steps: "fine" | "coarse") =>
    book.history(key, steps, nowMs).map((point) => asRow(point, bootMs));
  return {
    status: 200,
    body: {
      endpoints: book.endpointsOf(key, nowMs).map(({ id, ...of }) => ({ id, ...asJson(of) })),
      callers: callersAsJson(book, key, nowMs),
      lastMinutes: rows("fine"),
      lastHour: rows("coarse"),
    },
  };
}

function callersAsJson(book: TrafficBook, key: ServiceKey, nowMs: number): ServiceRow["callers"] {
  return book.callersOf(key, nowMs).map(({ source, ...of }) => ({
    source,
    ...asJson(of),
    ...(book.isEncrypted(key, source) && { isEncrypted: true }),
  }));
}

/** Steps of the history in a minute. */
const STEPS = 6;

/** `/trends`: the last hour of each service with traffic, in minutes: requests a second, and the share that failed. */
export function trendsPage(
  book: TrafficBook,
  clock: Clock,
  services: readonly RegisteredService[],
): HttpAnswer<AdminPages["trends"]> {
  const nowMs = clock.nowMs();
  const trends = services.map(({ key }) => {
    const steps = book.history(key, "coarse", nowMs);
    const minutes: (readonly [perSecond: number, failedShare: number])[] = [];
    for (let end = steps.length; end > 0; end -= STEPS) {
      minutes.unshift(minuteOf(steps.slice(Math.max(0, end - STEPS), end)));
    }
    return [key, minutes] as const;
  });
  return { status: 200, body: Object.fromEntries(trends.filter(([, all]) => all.length > 0)) };
}

function minuteOf(steps: readonly TrafficPoint[]): [perSecond: number, failedShare: number] {
  let sum = 0;
  let failed = 0;
  for (const { perSecond, failedShare } of steps) {
    sum += perSecond;
    failed += perSecond * failedShare;
  }
  return [short(sum / steps.length) ?? 0, short(sum === 0 ? 0 : failed / sum) ?? 0];
}

function asJson(figures: TrafficFigures): Figures {
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [name, short(value)]),
  ) as Figures;
}

function asRow(
  { atMs, perSecond, failedShare, p50Ms, p99Ms }: TrafficPoint,
  bootMs: number,
): HistoryRow {
  const seconds = Math.round((bootMs + atMs) / 1_000);
  return [seconds, short(perSecond) ?? 0, short(failedShare) ?? 0, short(p50Ms), short(p99Ms)];
}

/** Three digits are all that a reader sees. JSON has no infinity: what is beyond the last bucket is `null`, as is nothing. */
function short(value: number | undefined): number | null {
  return value === undefined || !Number.isFinite(value) ? null : Number(value.toPrecision(4));
}
