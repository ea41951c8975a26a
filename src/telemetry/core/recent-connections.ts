import {
  CLOSE_REASONS,
  type ConnectionCounts,
  NO_CONNECTIONS,
  sumOfConnections,
} from "./connection-counts.ts";
import { ReportedGauge } from "./reported-gauge.ts";
import { type Gaps, SlidingWindow } from "./sliding-window.ts";
import { STATS_WINDOW } from "./stats-windows.ts";

/** The connections of the last 10 to 20 seconds. */
export interface ConnectionStats {
  readonly open: number;
  readonly openedPerSecond: number;
  readonly sentBytesPerSecond: number;
  readonly receivedBytesPerSecond: number;
  /** The close reasons that occurred, most frequent first. */
  readonly closes: readonly { readonly reason: string; readonly perSecond: number }[];
}

interface Slice {
  counts: ConnectionCounts;
}

const newSlice = (): Slice => ({ counts: NO_CONNECTIONS });

export class RecentConnectionStats {
  readonly #sinceMs: number;
  readonly #open: ReportedGauge;
  readonly #seconds = new SlidingWindow({ ...STATS_WINDOW, newSlice });

  constructor(nowMs: number) {
    // The first report covers the preceding second.
    this.#sinceMs = nowMs - 1_000;
    this.#open = new ReportedGauge(nowMs);
  }

  add(counts: ConnectionCounts, nowMs: number): void {
    this.#open.add(counts.open, nowMs);
    const slice = this.#seconds.current(nowMs);
    slice.counts = sumOfConnections(slice.counts, counts);
  }

  /** Returns `undefined` if no connection was open recently. */
  stats(nowMs: number, gaps?: Gaps): ConnectionStats | undefined {
    const slices = this.#seconds.slices(nowMs);
    if (slices.length === 0) return undefined;
    const { opened, sentBytes, receivedBytes, closed } = sumOf(slices);
    const seconds = this.#seconds.seconds(nowMs, this.#sinceMs, gaps);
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
}

function sumOf(slices: readonly Slice[]): ConnectionCounts {
  return slices.reduce((sum, { counts }) => sumOfConnections(sum, counts), NO_CONNECTIONS);
}
