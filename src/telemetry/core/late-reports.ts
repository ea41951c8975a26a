import type { Period, ServiceTraffic } from "./traffic-report.ts";

/** A report that has been under way for longer, or a timer that is this overdue, would distort rates and charts. */
export const MAX_DELAY_MS = 3_000;

/** The age up to which late traffic still shows how a service is doing. It covers a routine reconnect or a short stall. */
const MAX_EVIDENCE_AGE_MS = 10_000;

/** The end of a backlog arrives at once as well, so its reports stay late until their delay is below this. */
const CAUGHT_UP_MS = 500;

/** A backlog arrives at once. If reports stay late for this long, the sender's clock has stood still, as in a laptop's sleep. */
const MAX_BACKLOG_MS = 5_000;

/** The share by which the clocks of two machines may differ in speed. */
const MAX_DRIFT = 0.001;

/**
 * Whether a report is too old for alarms, rollouts and weights. They compare counts, so a late report cannot mislead them
 * as it does a rate, and a replica whose reports are all late must still see failures.
 */
export function isOutdated({ late }: Pick<ServiceTraffic, "late">): boolean {
  return late !== undefined && late.beganAgoMs > MAX_EVIDENCE_AGE_MS;
}

export function spanningPeriod(a: Period | undefined, b: Period): Period {
  if (a === undefined) return b;
  return {
    beganAgoMs: Math.max(a.beganAgoMs, b.beganAgoMs),
    endedAgoMs: Math.min(a.endedAgoMs, b.endedAgoMs),
  };
}

/** Returns a report as it stands after a delay, which is 0 for a report that is on time. */
export function delayedBy<Traffic extends ServiceTraffic>(
  traffic: Traffic,
  delayMs: number,
): Traffic {
  if (delayMs === 0) return traffic;
  const { beganAgoMs = traffic.seconds * 1_000, endedAgoMs = 0 } = traffic.late ?? {};
  const late = { beganAgoMs: beganAgoMs + delayMs, endedAgoMs: endedAgoMs + delayMs };
  return { ...traffic, late };
}

/**
 * Measures how long the reports of one sender were held up, by the network or by a pause of the receiver. The two clocks
 * need not agree: the quickest report so far shows the difference between them.
 */
export class ReportDelays {
  #offsetMs: number;
  #receivedAtMs: number | undefined;
  /** Set while reports are late, with the offset of the quickest of them. */
  #backlog: { readonly sinceMs: number; readonly offsetMs: number } | undefined;

  /** @param offsetMs the receiver's time at which the sender's clock showed at least 0, if it is known */
  constructor(offsetMs: number = Number.POSITIVE_INFINITY) {
    this.#offsetMs = offsetMs;
    // The clocks also drift apart before the first report, which an idle agent may send after days.
    if (Number.isFinite(offsetMs)) this.#receivedAtMs = offsetMs;
  }

  /** @returns 0 for a report that is on time, or whose sender does not tell its time */
  of(sentAtMs: number | undefined, nowMs: number): number {
    if (sentAtMs === undefined || !Number.isFinite(sentAtMs)) return 0;
    const driftMs = MAX_DRIFT * (nowMs - (this.#receivedAtMs ?? nowMs));
    if (this.#backlog && nowMs - this.#backlog.sinceMs > MAX_BACKLOG_MS)
      [this.#offsetMs, this.#backlog] = [this.#backlog.offsetMs, undefined];
    const offsetMs = nowMs - sentAtMs;
    this.#receivedAtMs = nowMs;
    this.#offsetMs = Math.min(offsetMs, this.#offsetMs + driftMs);
    const delayMs = offsetMs - this.#offsetMs;
    const isLate = delayMs > (this.#backlog === undefined ? MAX_DELAY_MS : CAUGHT_UP_MS);
    const { sinceMs = nowMs, offsetMs: leastMs = offsetMs } = this.#backlog ?? {};
    this.#backlog = isLate ? { sinceMs, offsetMs: Math.min(leastMs, offsetMs) } : undefined;
    return isLate ? delayMs : 0;
  }
}
