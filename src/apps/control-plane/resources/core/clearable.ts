import type { PolicyRevision } from "../../../../core/policies/service-policy.ts";

/** A deleted policy can be inspected and restored for 30 days, which outlasts most holidays. */
export const KEEP_HISTORY_MS = 30 * 24 * 60 * 60 * 1_000;

/** Services cleared in one run, with one write each; the rest waits for the next hourly run. */
export const MAX_CLEARED_AT_ONCE = 200;

/**
 * Finds policies that were deleted long enough ago for their history to be cleared.
 * @param latest the newest revision of each service.
 * @param wallMs now, in milliseconds since 1970.
 * @returns the deleting revisions, oldest first.
 */
export function clearablePolicies(
  latest: readonly PolicyRevision[],
  wallMs: number,
): PolicyRevision[] {
  return latest
    .filter(({ policy, clearedInTerm }) => policy === undefined && clearedInTerm === undefined)
    .filter(({ changedAtMs }) => wallMs - changedAtMs >= KEEP_HISTORY_MS)
    .sort((a, b) => a.revision - b.revision)
    .slice(0, MAX_CLEARED_AT_ONCE);
}
