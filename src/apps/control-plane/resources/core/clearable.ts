import type { Revision } from "./revision.ts";

/** A deleted resource can be inspected and restored for 30 days, which outlasts most holidays. */
export const KEEP_HISTORY_MS = 30 * 24 * 60 * 60 * 1_000;

/** The maximum number of deleted resources whose history is cleared in one run, with one write each. */
export const MAX_CLEARED_AT_ONCE = 200;

/**
 * @param latest the newest revision of each resource
 * @returns the deletions that are old enough for their history to be cleared, oldest first
 */
export function findClearableDeletions(latest: readonly Revision[], wallMs: number): Revision[] {
  return latest
    .filter(({ spec, clearedInTerm }) => spec === undefined && clearedInTerm === undefined)
    .filter(({ changedAtMs }) => wallMs - changedAtMs >= KEEP_HISTORY_MS)
    .sort((a, b) => a.revision - b.revision)
    .slice(0, MAX_CLEARED_AT_ONCE);
}
