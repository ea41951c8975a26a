import {
  type ConnectionCounts,
  closedCount,
} from "../../../../telemetry/core/connection-counts.ts";
import {
  COARSE_ERROR_INCREASE,
  FALSE_ALARM_RATE,
  type RolloutTolerance,
  type RolloutVerdict,
} from "./analysis.ts";
import { evidenceOfBad, type Proportion } from "./share-test.ts";

/**
 * Fails a new version that drops or never answers a clearly larger share of TCP connections or WebSockets than the old
 * version. Such connections count as successful requests, because only a comparison shows whether the protocol expects
 * a reply.
 */
export function compareConnections(
  fresh: ConnectionCounts,
  old: ConnectionCounts,
  { errorIncrease }: RolloutTolerance,
  falseAlarm: number = FALSE_ALARM_RATE,
): RolloutVerdict | undefined {
  const isOneWay = old.sentBytes > 0 && old.receivedBytes === 0;
  // Skip one-way protocols in which both sides close after one message. Timing then decides whether a connection counts
  // as `dropped` or `unanswered`.
  if (isOneWay && 2 * silentCount(old) > closedCount(old)) return undefined;
  const shareOf = (counts: ConnectionCounts): Proportion => ({
    // Some of the closed connections may have been opened before the step.
    hits: Math.min(counts.opened, isOneWay ? counts.closed.dropped : silentCount(counts)),
    count: counts.opened,
  });
  const shares = { fresh: shareOf(fresh), old: shareOf(old) };
  const hypotheses = { good: 0, gap: Math.max(COARSE_ERROR_INCREASE, errorIncrease / 100) };
  if (evidenceOfBad(shares, hypotheses) < -Math.log(falseAlarm)) return undefined;
  const text = ({ hits, count }: Proportion): string => `${hits} of ${count}`;
  const why = `the new version dropped or never answered ${text(shares.fresh)} connections, and the old one ${text(shares.old)}`;
  return { kind: "fail", operation: "", why };
}

function silentCount({ closed }: ConnectionCounts): number {
  return closed.dropped + closed.unanswered;
}
