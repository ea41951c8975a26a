import { isName, type ServiceKey, serviceKey, splitServiceKey } from "../../shared/core/names.ts";
import { BoundedTable } from "./bounded-table.ts";
import { MIN_FAILURES } from "./health/failure-evidence.ts";
import { type EventSeries, MAX_EVENT_PAUSE_MS, RecurringEvent } from "./health/recurring-event.ts";
import { isOutdated } from "./late-reports.ts";
import { ALARM_WINDOW_MS } from "./stats-windows.ts";
import { EMPTY_OUTBOUND, type OutboundTraffic } from "./traffic-report.ts";

/** Limits the unknown names, because callers choose them, and each adds a metric series and possibly an alarm. */
const MAX_NAMES = 20;

/** A name without calls for this long makes room for another name when the table is full. */
const FORGET_AFTER_MS = 600_000;

/** The label under which all names beyond the limit are counted. */
export const OTHER_SERVICES_LABEL = "(other)";

export interface UnknownServiceCalls {
  readonly name: ServiceKey | typeof OTHER_SERVICES_LABEL;
  /** The calls that this replica's agents have reported, for its metrics. */
  readonly total: number;
  /** The calls in the whole mesh since they began, or 0 if they have stopped. */
  readonly recentCount: number;
  /** The most recent calling service with a valid name, or `""`. */
  readonly source: string;
}

export interface UnknownNameSeries extends EventSeries {
  readonly name: string;
  readonly source: string;
}

class Row {
  total = 0;
  source = "";
  readonly recent = new RecurringEvent();
}

export class UnknownServiceTracker {
  readonly #named = new BoundedTable<Row>(MAX_NAMES);
  readonly #other = new Row();

  /**
   * Reduces an agent's report to its call count. Clears the service name if too many unknown names are tracked already,
   * so that sums of reports stay small.
   */
  bounded(traffic: OutboundTraffic, nowMs: number): OutboundTraffic {
    const { source, unavailable, late } = traffic;
    const isOther = this.#rowOf(traffic, nowMs) === this.#other;
    const { namespace, service } = isOther ? { namespace: "", service: "" } : traffic;
    return { ...EMPTY_OUTBOUND, namespace, service, source, unavailable, late, isUnknown: true };
  }

  record(traffic: OutboundTraffic, isOwn: boolean, nowMs: number): void {
    const row = this.#rowOf(traffic, nowMs);
    if (!isOutdated(traffic)) row.recent.add(traffic.unavailable, nowMs);
    if (isOwn) row.total += traffic.unavailable;
    // Validate the calling service's name, because it appears in notifications.
    const parts = traffic.source.split("/");
    if (parts.length === 2 && parts.every(isName)) row.source = traffic.source;
  }

  calls(nowMs: number): UnknownServiceCalls[] {
    return this.#rows().map(([name, { total, source, recent }]) => ({
      name: name as UnknownServiceCalls["name"],
      total,
      recentCount: recent.isOngoing(ALARM_WINDOW_MS, nowMs) ? recent.count : 0,
      source,
    }));
  }

  /** Returns the names that are still being called, and have had enough calls for an alarm. */
  ongoing(nowMs: number): UnknownNameSeries[] {
    return this.#rows()
      .filter(
        ([, { recent }]) =>
          recent.count >= MIN_FAILURES && recent.isOngoing(ALARM_WINDOW_MS, nowMs),
      )
      .map(([name, { source, recent }]) => ({ name, source, ...recent.series(nowMs) }));
  }

  /** Continues the count of a peer or of an earlier process, unless this process has seen enough calls itself. */
  adopt({ name, source, ...series }: UnknownNameSeries, nowMs: number): void {
    const row =
      name === OTHER_SERVICES_LABEL
        ? this.#other
        : this.#rowOf(splitServiceKey(name as ServiceKey), nowMs);
    if (row.recent.count >= MIN_FAILURES) return;
    row.recent.adopt(series, nowMs);
    row.source ||= source;
  }

  forgetSilent(nowMs: number): void {
    const isFull = this.#named.size >= MAX_NAMES;
    this.#named.expire(nowMs - (isFull ? FORGET_AFTER_MS : MAX_EVENT_PAUSE_MS));
  }

  #rows(): (readonly [name: string, row: Row])[] {
    return [...this.#named.entries(), [OTHER_SERVICES_LABEL, this.#other]];
  }

  #rowOf(
    { namespace, service }: Pick<OutboundTraffic, "namespace" | "service">,
    nowMs: number,
  ): Row {
    if (!isName(namespace) || !isName(service)) return this.#other;
    return this.#named.use(serviceKey(namespace, service), () => new Row(), nowMs) ?? this.#other;
  }
}
