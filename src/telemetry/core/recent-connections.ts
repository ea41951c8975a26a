import {
  CLOSE_REASONS,
  type ConnectionCounts,
  closedCount,
  NO_CONNECTIONS,
  sumOfConnections,
} from "./connection-counts.ts";
import { ReportedGauge } from "./reported-gauge.ts";
import { SlidingWindow } from "./sliding-window.ts";
import { ALARM_WINDOW, STATS_WINDOW } from "./stats-windows.ts";

/** How long a broken connection is reported. Shorter than the alarm's delay, so one restart raises no alarm. */
const STILL_FAILS_MS = 30_000;

/** The connections of the last 10 to 20 seconds. */
export interface ConnectionStats {
  readonly open: number;
  readonly openedPerSecond: number;
  readonly sentBytesPerSecond: number;
  readonly receivedBytesPerSecond: number;
  /** The close reasons that occurred, most frequent first. */
  readonly closes: readonly { readonly reason: string; readonly perSecond: number }[];
}

/** The connections that instances dropped or reset during the last two minutes. */
export interface BrokenConnections {
  readonly count: number;
  /** The total number of connections that were open during the last two minutes. */
  readonly total: number;
}

interface Slice {
  counts: ConnectionCounts;
}

const newSlice = (): Slice => ({ counts: NO_CONNECTIONS });

export class RecentConnectionStats {
  readonly #sinceMs: number;
  readonly #open: ReportedGauge;
  readonly #seconds = new SlidingWindow({ ...STATS_WINDOW, newSlice });
  readonly #minutes: SlidingWindow<Slice> | undefined;
  #brokeAtMs = Number.NEGATIVE_INFINITY;

  /** @param isForAlarms whether to keep the counts for `broken` */
  constructor(nowMs: number, isForAlarms: boolean) {
    // The first report covers the preceding second.
    this.#sinceMs = nowMs - 1_000;
    this.#open = new ReportedGauge(nowMs);
    this.#minutes = isForAlarms ? new SlidingWindow({ ...ALARM_WINDOW, newSlice }) : undefined;
  }

  add(counts: ConnectionCounts, nowMs: number): void {
    this.#open.add(counts.open, nowMs);
    if (brokenCount(counts) > 0) this.#brokeAtMs = nowMs;
    for (const slice of [this.#seconds.current(nowMs), this.#minutes?.current(nowMs)])
      if (slice !== undefined) slice.counts = sumOfConnections(slice.counts, counts);
  }

  /** Returns `undefined` if no connection was open recently. */
  stats(nowMs: number): ConnectionStats | undefined {
    const slices = this.#seconds.slices(nowMs);
    if (slices.length === 0) return undefined;
    const { opened, sentBytes, receivedBytes, closed } = sumOf(slices);
    const seconds = this.#seconds.seconds(nowMs, this.#sinceMs);
    return {
      open: this.#open.value(nowMs),
      openedPerSecond: opened / seconds,
      sentBytesPerSecond: sentBytes / seconds,
      receivedBytesPerSecond: receivedBytes / seconds,
      closes: CLOSE_REASONS.filter((reason) => closed[reason] > 0)
        .map((reason) => ({ reason, perSecond: closed[reason] / seconds }))
        .sort((a, b) => b.perSecond - a.perSecond),
    };
  }

  /** Returns `undefined` if no connection broke recently. */
  broken(nowMs: number): BrokenConnections | undefined {
    if (nowMs - this.#brokeAtMs > STILL_FAILS_MS) return undefined;
    const sum = sumOf(this.#minutes?.slices(nowMs) ?? []);
    return { count: brokenCount(sum), total: closedCount(sum) + this.#open.value(nowMs) };
  }
}

function brokenCount({ closed }: ConnectionCounts): number {
  return closed.dropped + closed.reset;
}

function sumOf(slices: readonly Slice[]): ConnectionCounts {
  return slices.reduce((sum, { counts }) => sumOfConnections(sum, counts), NO_CONNECTIONS);
}
