import type { AlarmSeverity, Problem } from "./alarm.ts";

/** A rule of the catalogue that is an alarm. */
export interface AlarmRule<Facts> {
  readonly id: string;
  readonly severity: AlarmSeverity;
  readonly why: string;
  readonly forMs: number;
  readonly limit?: number;
  /** @returns `undefined` while its alarms neither start nor end. */
  readonly find: (facts: Facts, limit: number) => readonly Omit<Problem, "rule">[] | undefined;
}
