import type { AttemptCounts } from "./attempt-counter.ts";
import { type ConnectionCounts, combineConnections } from "./connection-counts.ts";

/** The counts of a report that charts and gauges need second by second. */
export interface TimedCounts {
  readonly requests: AttemptCounts;
  readonly endpoints: readonly {
    readonly id: string;
    readonly connections?: ConnectionCounts | undefined;
  }[];
}

/**
 * Returns one second of a report. The parts have integer counts that add up to the report's counts.
 * @param index counts from 0
 */
export function secondOfReport(
  { requests, endpoints }: TimedCounts,
  seconds: number,
  index: number,
): TimedCounts {
  // A smaller count never gets a larger part, so a second without requests gets no latencies either.
  const part = (count: number): number => Math.floor((count + seconds - 1 - index) / seconds);
  const { succeeded, clientErrors, failed, cancelled, latency, latencySumMs } = requests;
  return {
    requests: {
      succeeded: part(succeeded),
      clientErrors: part(clientErrors),
      failed: part(failed),
      cancelled: part(cancelled),
      latency: latency.map(part),
      latencySumMs: latencySumMs / seconds,
    },
    endpoints: endpoints.map(({ id, connections }) => ({
      id,
      connections: connections && combineConnections(connections, connections, part),
    })),
  };
}
