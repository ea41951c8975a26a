import type { AlarmProblem, AlarmSeverity } from "./alarm.ts";

export interface AlarmRule<Facts> {
  readonly id: string;
  readonly severity: AlarmSeverity;
  readonly why: string;
  readonly forMs: number;
  readonly limit?: number;
  /** @returns the problems found, or `undefined` to leave the rule's alarms unchanged */
  readonly find: (facts: Facts, limit: number) => readonly Omit<AlarmProblem, "rule">[] | undefined;
}
