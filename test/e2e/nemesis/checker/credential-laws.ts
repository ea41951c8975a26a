import { NO_IDENTITY, type ProbeRecord } from "../history.ts";
import {
  type GuaranteeTimeline,
  type InvariantViolation,
  PROPAGATION_ALLOWANCE_MS,
  spansOverlap,
} from "./timeline.ts";

/**
 * Reports probes that were accepted without an identity, or with a credential that the replica or agent had already
 * rejected or should have known to be invalid.
 */
export function wrongAccessViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const groups = Map.groupBy(timeline.history.probes, (one) => `${one.viewer} ${one.credential}`);
  return [...groups.values()].flatMap((probes) => {
    const reasons = reasonsToRefuse(timeline, probes);
    return probes.flatMap((probe) => {
      const reason = reasons.find(({ fromMs }) => fromMs <= probe.startMs);
      if (probe.outcome !== "allowed" || reason === undefined) return [];
      return violationAt(probe, "wrongly-allowed", `accepts ${probe.credential}, ${reason.text}`);
    });
  });
}

/** Reports valid credentials that were rejected while no fault was active. Also verifies that the probes work. */
export function wrongRefusalViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const { probes, trustChanges } = timeline.history;
  return probes.flatMap((probe) => {
    const { credential, outcome, startMs, endMs, detail } = probe;
    if (
      outcome === "allowed" ||
      !timeline.isCalm({ startMs: startMs - PROPAGATION_ALLOWANCE_MS, endMs })
    )
      return [];
    const [issue, end] = trustChanges.filter(({ subjects }) => subjects.includes(credential));
    if (issue?.action !== "issue" || timeline.knownFrom(issue.endMs) > startMs) return [];
    if (end !== undefined && end.startMs <= endMs) return [];
    return violationAt(probe, "wrongly-refused", `${credential}: ${detail}`);
  });
}

interface Reason {
  readonly fromMs: number;
  readonly text: string;
}

/** @param probes the probes of one credential at one replica or agent */
function reasonsToRefuse(timeline: GuaranteeTimeline, probes: readonly ProbeRecord[]): Reason[] {
  const { viewer, credential } = probes[0] as ProbeRecord;
  if (credential === NO_IDENTITY) return [{ fromMs: 0, text: "although the mesh is strict" }];
  const end = timeline.history.trustChanges.find(
    ({ action, subjects }) => action !== "issue" && subjects.includes(credential),
  );
  if (end === undefined) return [];
  const refusal = firstRefusal(timeline, probes);
  const isConfirmed = end.failure === undefined;
  const reasons = [
    isConfirmed && { fromMs: timeline.knownFrom(end.endMs), text: "whose end is due" },
    isConfirmed && end.replica === viewer && { fromMs: end.endMs, text: "which it has ended" },
    refusal !== undefined && { fromMs: refusal.endMs, text: "which it has refused" },
  ];
  return reasons.filter((reason) => reason !== false);
}

/**
 * Finds the first rejection which proves that the probed process knew of a revocation or deletion. Errors about clocks
 * or unknown roots do not prove that. A deleted token looks like an unknown token. So an "unknown token" error counts
 * only if the process accepted the token earlier, and has not lost its disk since.
 */
function firstRefusal(
  { history }: GuaranteeTimeline,
  probes: readonly ProbeRecord[],
): ProbeRecord | undefined {
  const wipes = history.faults.filter(({ wipes }) => wipes === probes[0]?.viewer);
  let accepted: ProbeRecord | undefined;
  for (const probe of probes) {
    const { outcome, detail = "", startMs, endMs } = probe;
    if (outcome === "allowed") accepted = probe;
    if (outcome !== "refused") continue;
    if (detail.includes("was revoked")) return probe;
    if (accepted === undefined || accepted.endMs > startMs) continue;
    const between = { startMs: accepted.startMs, endMs };
    if (detail.includes("was deleted") && !wipes.some((wipe) => spansOverlap(wipe, between)))
      return probe;
  }
  return undefined;
}

function violationAt(
  { viewer, door, startMs }: ProbeRecord,
  law: string,
  detail: string,
): InvariantViolation {
  return { law, atMs: startMs, subject: `${door} of ${viewer}`, detail };
}
