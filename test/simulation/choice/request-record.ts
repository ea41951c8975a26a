import type { Arrival } from "./arrivals.ts";
import type { Reaction } from "./instance.ts";
import type { Place } from "./layout.ts";

/** The attempts of one exchange. The requests on a pooled connection share them. */
export interface Trip {
  readonly beganAtMs: number;
  readonly places: Place[];
}

/** What happened to a request, as its caller saw it. */
export interface RequestRecord {
  readonly arrival: Arrival;
  readonly trip: Trip;
  /** A number is the status of the agent's own error. `blocked`: the customer was waiting for an earlier request. */
  result: Reaction["result"] | "blocked" | "gave-up" | "revoked" | number | undefined;
  endedAtMs: number;
}

/** Records the first result. A caller that has given up does not see a later one. */
export function settle(
  record: RequestRecord,
  result: RequestRecord["result"],
  nowMs: number,
): void {
  if (record.result !== undefined) return;
  record.result = result;
  record.endedAtMs = nowMs;
}

export function isAtBackup({ trip }: RequestRecord): boolean {
  return trip.places.at(-1)?.role === "backup";
}
