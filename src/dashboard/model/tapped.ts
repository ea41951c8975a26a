import type { Pages } from "./mesh.ts";

export type Batch = Pages["tap?"];
type Request = Batch["requests"][number];

/** What the polls of a tap have brought so far. */
export interface Tapped {
  /** the newest first */
  readonly rows: readonly (Request & { readonly number: number })[];
  /** in all looks */
  readonly leftOut: number;
  /** of the last poll */
  readonly agentIds: readonly string[];
  /** of the last poll */
  readonly gaps: readonly string[];
  /** of the last poll */
  readonly atMs?: number;
  /** the end of the last time in which requests were not seen */
  readonly missedUntilMs?: number | undefined;
}

/** Some screens full. */
const MAX_ROWS = 200;

/** Agents end a tap without a poll for so long, as in a hidden tab. */
const TAP_ENDS_AFTER_MS = 5_000;

export const NO_REQUESTS: Tapped = { rows: [], leftOut: 0, agentIds: [], gaps: [] };

export function withBatch(
  tapped: Tapped,
  { requests, leftOut, agentIds, gaps }: Batch,
  nowMs: number,
): Tapped {
  const last = tapped.rows[0]?.number ?? 0;
  const added = requests.map((request, i) => ({ ...request, number: last + i + 1 })).reverse();
  const hadEnded = nowMs - (tapped.atMs ?? nowMs) > TAP_ENDS_AFTER_MS;
  const isAgentBack = gaps.length < tapped.gaps.length;
  return {
    rows: [...added, ...tapped.rows].slice(0, MAX_ROWS),
    leftOut: tapped.leftOut + leftOut,
    agentIds,
    gaps: gaps.map(({ message }) => message),
    atMs: nowMs,
    missedUntilMs: hadEnded || isAgentBack ? nowMs : tapped.missedUntilMs,
  };
}

/** As in the lines of `weir tap`. */
export function notesOf({
  grpcCode,
  outcome = "success",
  refusedBy,
  flags,
  attempts,
}: Request): string {
  const end = refusedBy === undefined ? outcome.replace("_", " ") : `refused by ${refusedBy}`;
  const tries = attempts > 1 && `${attempts} attempts`;
  return [grpcCode, end !== "success" && end, flags, tries].filter(Boolean).join(", ");
}
