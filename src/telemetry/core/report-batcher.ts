import { BoundedTable } from "./bounded-table.ts";
import type { ServiceTraffic } from "./traffic-report.ts";
import { TrafficTally } from "./traffic-tally.ts";

/** The longest interval between traffic reports. A longer one would delay alarms and rollouts noticeably. */
const MAX_REPORT_SECONDS = 3;

/** The report rate that a replica aims for, so that statistics take less than a tenth of a core. */
const REPORTS_PER_SECOND = 400;

/** The timer that produces the reports may fire slightly early. */
const TIMER_SLACK_MS = 100;

/** A service's reports are not batched for this long after its last request that used a route rule. */
const ROUTED_FOR_MS = 60_000;

/** The limit on tracked services with routing rules, far more than one agent calls. */
const MAX_ROUTED = 10_000;

/** Clamps a report interval that another process has sent. */
export function clampReportSeconds(seconds: number): number {
  return Math.min(Math.max(1, seconds), MAX_REPORT_SECONDS);
}

export function reportIntervalSeconds(agentCount: number): number {
  return clampReportSeconds(Math.ceil(agentCount / REPORTS_PER_SECOND));
}

/**
 * Merges the reports of several seconds for a busy replica, whose cost grows with the number of messages and rows.
 * Traffic that passes routing rules is not delayed, because a rollout may be evaluating its instances. Also keeps the
 * reports that cannot be sent, and tells later from which period they are.
 */
export class ReportBatcher {
  readonly #held = new TrafficTally();
  readonly #routed = new BoundedTable<true>(MAX_ROUTED);
  readonly #backlog = new TrafficTally();
  /** The period whose traffic no replica has received. */
  #missed: { readonly fromMs: number; readonly toMs: number } | undefined;
  /** Since when reports may have been lost in a dead connection. */
  #lostSinceMs: number | undefined;
  #seconds = 1;
  #batch: { readonly seconds: number; readonly dueAtMs: number } | undefined;

  /** The new interval applies from the next batch. */
  setSeconds(seconds: number): void {
    this.#seconds = clampReportSeconds(seconds);
  }

  /** Notes that the connection was dead for a while, so that the replica shows a gap instead of no traffic. */
  lostSince(sinceMs: number): void {
    this.#lostSinceMs ??= sinceMs;
  }

  /**
   * Takes the reports of one second without a connection. Served traffic is dropped: a replica could not match it with
   * the callers' reports, and would count requests twice.
   */
  keep(reports: readonly ServiceTraffic[], nowMs: number): void {
    const sent = [...this.flush(), ...reports].filter(({ isServed }) => !isServed);
    if (sent.length === 0) return;
    for (const report of sent) this.#backlog.add(report);
    const fromMs = this.#missed?.fromMs ?? this.#lostSinceMs ?? nowMs - 1_000;
    this.#missed = { fromMs, toMs: nowMs };
  }

  /** Takes the reports of one second, from any of the agent's processes. Returns the reports to send now. */
  pass(reports: readonly ServiceTraffic[], nowMs: number): readonly ServiceTraffic[] {
    if (this.#lostSinceMs !== undefined && this.#missed === undefined) {
      this.keep(reports, nowMs);
      return [...this.#takeBacklog(nowMs), ...reports.filter(({ isServed }) => isServed)];
    }
    const due = this.#due(reports, nowMs);
    return this.#missed === undefined ? due : [...this.#takeBacklog(nowMs), ...due];
  }

  #takeBacklog(nowMs: number): ServiceTraffic[] {
    const { fromMs = nowMs, toMs = nowMs } = this.#missed ?? {};
    this.#missed = this.#lostSinceMs = undefined;
    const late = { beganAgoMs: nowMs - fromMs, endedAgoMs: nowMs - toMs };
    return this.#backlog.take().map((sum) => ({ ...sum, late }));
  }

  #due(reports: readonly ServiceTraffic[], nowMs: number): readonly ServiceTraffic[] {
    const seconds = this.#seconds;
    if (seconds === 1 && this.#batch === undefined) return reports;
    this.#batch ??= { seconds, dueAtMs: nowMs + (seconds - 1) * 1_000 };
    this.#routed.expire(nowMs - ROUTED_FOR_MS);
    const urgent: ServiceTraffic[] = [];
    for (const report of reports) {
      if (this.#isUrgent(report, nowMs)) urgent.push(report);
      else this.#held.add(report);
    }
    if (nowMs < this.#batch.dueAtMs - TIMER_SLACK_MS) return urgent;
    const held = this.flush();
    if (seconds > 1) this.#batch = { seconds, dueAtMs: nowMs + seconds * 1_000 };
    return [...urgent, ...held];
  }

  flush(): ServiceTraffic[] {
    const seconds = this.#batch?.seconds ?? 1;
    this.#batch = undefined;
    return this.#held.take().map((sum) => ({ ...sum, seconds }));
  }

  /**
   * Whether a report is sent without batching. If a service's traffic uses route rules, none of its reports is batched,
   * because batching only some would understate gauges such as open connections.
   */
  #isUrgent(report: ServiceTraffic, nowMs: number): boolean {
    if (report.isServed) return false;
    const name = `${report.namespace}/${report.service}`;
    if (report.routes.length === 0) return this.#routed.get(name) === true;
    this.#routed.use(name, () => true, nowMs);
    return true;
  }
}
