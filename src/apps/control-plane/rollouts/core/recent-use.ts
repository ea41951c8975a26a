import { SlidingWindow } from "../../../../telemetry/core/sliding-window.ts";
import type { EndpointTraffic } from "../../../../telemetry/core/traffic-report.ts";
import type { CountingSide } from "./step-traffic.ts";

export interface InstanceTrafficTotals {
  /** The number of finished attempts and closed connections. */
  ended: number;
  failed: number;
  /** The sum of the open requests and connections over all reports, which come once a second. */
  openSeconds: number;
}

type Slice = Record<CountingSide, Map<string, InstanceTrafficTotals>>;

/** If requests stay open longer than this on average, they are treated as long-lived connections or streams. */
const LONG_LIVED_SECONDS = 5;

export function isLongLived({
  ended,
  openSeconds,
}: Omit<InstanceTrafficTotals, "failed">): boolean {
  return openSeconds > LONG_LIVED_SECONDS * ended;
}

/** Tracks each instance's actual traffic during the last 10 to 15 seconds, regardless of the rollout's share. */
export class RecentInstanceTraffic {
  readonly #fromMs: number;
  readonly #window = new SlidingWindow<Slice>({
    sliceMs: 5_000,
    pastSlices: 2,
    newSlice: () => ({ callers: new Map(), served: new Map() }),
  });

  /** @param fromMs earlier reports are ignored */
  constructor(fromMs: number) {
    this.#fromMs = fromMs;
  }

  add(side: CountingSide, endpoints: readonly EndpointTraffic[], nowMs: number): void {
    if (nowMs < this.#fromMs) return;
    const byId = this.#window.current(nowMs)[side];
    for (const { id, succeeded, failed, cancelled, inFlight } of endpoints) {
      const use = byId.getOrInsert(id, { ended: 0, failed: 0, openSeconds: 0 });
      use.ended += succeeded + failed + cancelled;
      use.failed += failed;
      use.openSeconds += inFlight;
    }
  }

  /** Sums the instances' traffic. Callers and instances may both report a request, so the larger count is used. */
  of(instances: readonly { readonly id: string }[], nowMs: number): InstanceTrafficTotals {
    const sum = { ended: 0, failed: 0, openSeconds: 0 };
    for (const { callers, served } of this.#window.slices(nowMs)) {
      for (const { id } of instances) {
        for (const name of ["ended", "failed", "openSeconds"] as const)
          sum[name] += Math.max(callers.get(id)?.[name] ?? 0, served.get(id)?.[name] ?? 0);
      }
    }
    return sum;
  }
}
