import type { AdminPageBodies } from "./mesh.ts";

export type TapBatch = AdminPageBodies["tap?"];
type Request = TapBatch["requests"][number];

/** The accumulated results of polling a tap, which samples live requests. */
export interface TapState {
  /** Newest first. */
  readonly rows: readonly (Request & { readonly number: number })[];
  /** The number of requests that were omitted because too many arrived, summed over all polls. */
  readonly leftOut: number;
  /** The agents that the last poll covered. */
  readonly agentIds: readonly string[];
  /** The agents that any poll covered, which the user can choose from. */
  readonly knownAgentIds: readonly string[];
  /** The last poll's warnings about requests that the tap cannot capture. */
  readonly gaps: readonly string[];
  readonly atMs?: number;
  /** The end of the latest period in which the tap may have missed requests. */
  readonly missedUntilMs?: number | undefined;
}

/** The maximum number of requests that the tap view keeps: enough to fill several screens. */
const MAX_ROWS = 200;

/** Agents end a tap that is not polled for this long, for example because the tab is hidden. */
const TAP_ENDS_AFTER_MS = 5_000;

export const EMPTY_TAP: TapState = {
  rows: [],
  leftOut: 0,
  agentIds: [],
  knownAgentIds: [],
  gaps: [],
};

export function appendTapBatch(
  tapped: TapState,
  { requests, leftOut, agentIds, gaps }: TapBatch,
  nowMs: number,
): TapState {
  const last = tapped.rows[0]?.number ?? 0;
  const added = requests.map((request, i) => ({ ...request, number: last + i + 1 })).reverse();
  const hadEnded = nowMs - (tapped.atMs ?? nowMs) > TAP_ENDS_AFTER_MS;
  const isAgentBack = gaps.length < tapped.gaps.length;
  const all = [...added, ...tapped.rows];
  // Failures are kept for longer, so that the filter still finds one that has just scrolled out of view.
  const failures = new Set(all.filter(({ isFailed }) => isFailed).slice(0, MAX_ROWS));
  return {
    rows: all.filter((row, i) => i < MAX_ROWS || failures.has(row)),
    leftOut: tapped.leftOut + leftOut,
    agentIds,
    knownAgentIds: [...new Set([...tapped.knownAgentIds, ...agentIds])],
    gaps: gaps.map(({ message }) => message),
    atMs: nowMs,
    missedUntilMs: hadEnded || isAgentBack ? nowMs : tapped.missedUntilMs,
  };
}

export type TapFilter = { readonly onlyFailed: boolean; readonly agent: string };

export function filteredRows(
  { rows }: TapState,
  { onlyFailed, agent }: TapFilter,
): TapState["rows"] {
  return rows
    .filter((row) => (row.isFailed || !onlyFailed) && (agent === "" || row.agent === agent))
    .slice(0, MAX_ROWS);
}

/** Keeps the rows when the filter changes. A wider filter lacks the requests that the former filter left out. */
export function withFilterChanged(
  tapped: TapState,
  former: TapFilter,
  next: TapFilter,
  nowMs: number,
): TapState {
  const isWider =
    (former.onlyFailed && !next.onlyFailed) || (former.agent !== "" && former.agent !== next.agent);
  return { ...tapped, gaps: [], leftOut: 0, missedUntilMs: isWider ? nowMs : tapped.missedUntilMs };
}

/** Formats a request's outcome, flags and attempts as `weir tap` does. */
export function formatRequestOutcome({
  outcome = "success",
  refusedBy,
  flags,
  attempts,
}: Request): string {
  const end = refusedBy === undefined ? outcome.replace("_", " ") : `refused by ${refusedBy}`;
  const tries = attempts > 1 && `${attempts} attempts`;
  return [end !== "success" && end, flags, tries].filter(Boolean).join(", ");
}
