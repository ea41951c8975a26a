import type { AlarmSeverity, Problem } from "./alarm.ts";
import type { AlarmFacts } from "./alarm-facts.ts";

/** What a rule found. */
export type Found = Omit<Problem, "rule">;

/** One kind of fault. Ids are those of `weir check` where it looks for the same; they never change. */
export interface AlarmRule {
  readonly id: string;
  readonly severity: AlarmSeverity;
  /** In a few words, for the table in docs/alarms.md. */
  readonly title: string;
  readonly why: string;
  /** How long a problem must last until it is an alarm. */
  readonly forMs: number;
  /** The default threshold, for rules that have one; a duration is in milliseconds. */
  readonly limit?: number;
  /** The threshold's name in settings. */
  readonly limitName?: "percent" | "above" | "days";
  /** What only the replica itself knows, so it tells the others. */
  readonly isOwn: boolean;
  /** @returns `undefined` when the facts that it needs are not complete. */
  readonly find: (facts: AlarmFacts, limit: number) => readonly Found[] | undefined;
}
