/** What a drain or an undrain belongs to. A deploy's drain has neither field, and ends with its process. */
export interface DecisionOrigin {
  /** When an operator drained the instance id. The drain then also covers later registrations of the same application process. */
  readonly drainedAtMs?: number | undefined;
  /** The revision of the maintenance records from which the decision followed. */
  readonly maintenanceRevision?: number | undefined;
}

/** The latest decision to drain or undrain a process. Any replica may write it. */
export interface DrainDecision extends DecisionOrigin {
  readonly revision: number;
  readonly isDraining: boolean;
}

export const NO_DRAIN_DECISION: DrainDecision = { revision: 0, isDraining: false };

/** Builds a decision without `undefined` fields, so that equal decisions have equal forms. */
export function drainDecision(
  revision: number,
  isDraining: boolean,
  { drainedAtMs, maintenanceRevision }: DecisionOrigin = {},
): DrainDecision {
  return {
    revision,
    isDraining,
    ...(drainedAtMs && { drainedAtMs }),
    ...(maintenanceRevision && { maintenanceRevision }),
  };
}

/**
 * Returns the decision that follows `former`, or `former` itself if nothing changes. A repeated drain keeps its revision, so that
 * callers need not confirm it again.
 */
export function nextDecision(
  former: DrainDecision,
  isDraining: boolean,
  origin: DecisionOrigin,
  leastRevision: number,
): DrainDecision {
  const isRepeated = former.isDraining === isDraining && former.revision >= leastRevision;
  const revision = isRepeated ? former.revision : Math.max(former.revision + 1, leastRevision);
  const drainedAtMs = isDraining ? (origin.drainedAtMs ?? former.drainedAtMs) : undefined;
  const next = drainDecision(revision, isDraining, { ...origin, drainedAtMs });
  return compareDecisions(next, former) > 0 ? next : former;
}

/** On a tie the drain wins, and then the drain that lasts longer, which are the safe choices. */
export function compareDecisions(a: DrainDecision, b: DrainDecision): number {
  return (
    a.revision - b.revision ||
    Number(a.isDraining) - Number(b.isDraining) ||
    (a.drainedAtMs ?? 0) - (b.drainedAtMs ?? 0) ||
    (a.maintenanceRevision ?? Number.MAX_SAFE_INTEGER) -
      (b.maintenanceRevision ?? Number.MAX_SAFE_INTEGER)
  );
}

/**
 * Returns the decision with which a new registration begins.
 * @param previous the decision about the instance's previous registration
 * @param startedAtMs when the application's process started, if its agent says so
 */
export function inheritedDecision(
  previous: DrainDecision | undefined,
  startedAtMs: number | undefined,
): DrainDecision {
  const drainedAtMs = previous?.drainedAtMs ?? 0;
  const isSameProcess = drainedAtMs > 0 && startedAtMs !== undefined && startedAtMs <= drainedAtMs;
  return isSameProcess ? drainDecision(1, true, { drainedAtMs }) : NO_DRAIN_DECISION;
}
