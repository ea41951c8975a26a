import type { SavedTrustRecord, TrustChangeRecord } from "../history.ts";
import type { GuaranteeTimeline, InvariantViolation } from "./timeline.ts";

/** Reports members that missed or lost a confirmed revocation or CA rotation. */
export function lostTrustViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const { trusts, trustChanges, lastTrust } = timeline.history;
  const members = Map.groupBy([...trusts, ...lastTrust.members], ({ viewer }) => viewer);
  const changes = trustChanges.filter(
    ({ action, failure }) => failure === undefined && ["revoke", "rotate"].includes(action),
  );
  return [...members].flatMap(([subject, readings]) =>
    changes.flatMap((change) => {
      const hadMs = readings.find((one) => has(one, change))?.endMs ?? Infinity;
      const owedMs = Math.min(hadMs, timeline.knownFrom(change.endMs));
      const detail = `lacks ${change.subjects[0] ?? `generation ${change.generation}`}`;
      return readings
        .filter((one) => one.startMs >= owedMs && !has(one, change))
        .map(({ startMs }) => ({ law: "trust-lost", atMs: startMs, subject, detail }));
    }),
  );
}

/** Reports credential or CA changes that failed although no fault was active. */
export function trustChangeViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  return timeline.history.trustChanges
    .filter((change) => change.failure !== undefined && timeline.isCalm(change))
    .map((change) => refusal("change-refused", change));
}

/**
 * Checks that, after all repairs, every replica accepts the operator, all nodes share one root, and all members have
 * renewed their certificates.
 */
export function finalTrustViolations({
  history: { lastTrust },
}: GuaranteeTimeline): InvariantViolation[] {
  const { attempts, members, roots } = lastTrust;
  const all = [...roots, ...members];
  const detail = all.map(({ viewer, pin }) => `${viewer}: ${pin.slice(0, 8)}`).join("; ");
  const split = {
    law: "end-disagreement",
    atMs: all[0]?.startMs ?? 0,
    subject: "the root",
    detail,
  };
  return [
    ...attempts.filter(({ failure }) => failure).map((one) => refusal("locked-out", one)),
    ...(new Set(all.map(({ pin }) => pin)).size > 1 ? [split] : []),
    ...members
      .filter(({ isRenewed }) => !isRenewed)
      .map(({ viewer, startMs }) => ({
        law: "trust-lost",
        atMs: startMs,
        subject: viewer,
        detail: "its certificate is from before a rotation",
      })),
  ];
}

function has({ revoked, generation }: SavedTrustRecord, change: TrustChangeRecord): boolean {
  const isRevoked = (holder: string) => revoked.includes(holder);
  return change.subjects.every(isRevoked) && generation >= (change.generation ?? 0);
}

function refusal(law: string, change: TrustChangeRecord): InvariantViolation {
  const { action, replica, startMs, failure = "" } = change;
  return { law, atMs: startMs, subject: `${action} at ${replica}`, detail: failure };
}
