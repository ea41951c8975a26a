import type { RouteChangeRecord, TimeSpan } from "../history.ts";
import type { GuaranteeTimeline, InvariantViolation } from "./timeline.ts";

interface Reading extends TimeSpan {
  readonly viewer: string;
  readonly service: string;
  readonly stamp?: number | undefined;
}

/** Reports Route changes that failed although no fault was active. */
export function refusedChangeViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  return timeline.history.changes.flatMap((change) => {
    const { failure, service, startMs } = change;
    if (failure === undefined || !timeline.isCalm(change)) return [];
    return { law: "change-refused", atMs: startMs, subject: service, detail: failure };
  });
}

/** Reports confirmed Route changes that did not take effect everywhere, or that a caller applied and then reverted. */
export function lostChangeViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const { requests, last, changes } = timeline.history;
  const readings: Reading[] = [
    ...requests.map((one) => ({ ...one, viewer: one.caller })),
    ...last.stamps,
  ];
  const groups = Map.groupBy(readings, ({ service, viewer }) => `${service} at ${viewer}`);
  return [...groups].flatMap(([subject, group]) => {
    const own = changes.filter(({ service }) => service === group[0]?.service);
    return lostAt(timeline, subject, own, group);
  });
}

/** @param changes the sequential changes of one service */
function lostAt(
  timeline: GuaranteeTimeline,
  subject: string,
  changes: readonly RouteChangeRecord[],
  readings: readonly Reading[],
): InvariantViolation[] {
  const violations: InvariantViolation[] = [];
  const seen = { index: -1, atMs: 0 };
  for (const { stamp, startMs, endMs } of readings.toSorted((a, b) => a.endMs - b.endMs)) {
    if (stamp === undefined) continue;
    const causes = changes.filter((one) => one.stamp === stamp && one.startMs <= endMs);
    if (causes.some(({ failure }) => failure !== undefined)) continue;
    const index = changes.findLastIndex((one) => causes.includes(one));
    const owed = changes.findLastIndex(
      (one) => one.failure === undefined && timeline.knownFrom(one.endMs) <= startMs,
    );
    const broken = (law: string, later: number) => {
      const detail = `has stamp ${stamp}, not the later ${changes[later]?.stamp}`;
      violations.push({ law, atMs: startMs, subject, detail });
    };
    if (index < owed) broken("change-lost", owed);
    else if (index < seen.index && startMs > seen.atMs) broken("change-undone", seen.index);
    // Ignore deletions, because they all have stamp 0, and so do not identify the change that the viewer has reached.
    else if (index > seen.index && stamp !== 0) Object.assign(seen, { index, atMs: endMs });
  }
  return violations;
}
