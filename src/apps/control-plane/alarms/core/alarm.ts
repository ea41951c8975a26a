import type { TrafficEvidence } from "../../../../telemetry/core/health/main-cause.ts";

/**
 * The same levels as in `weir check`. `error`: requests fail or soon will. `warning`: one more fault would make
 * requests fail.
 */
export type AlarmSeverity = "error" | "warning";

/** A fault that an alarm rule currently detects. */
export interface AlarmProblem {
  /** The id of the rule that found the problem. */
  readonly rule: string;
  /** The affected object, such as `orders`, `shop/cart`, `agent web-1` or `server cp-1`. */
  readonly subject: string;
  /** A one-sentence description of the problem, with measurements. */
  readonly what: string;
  /** A command that diagnoses or fixes the problem. */
  readonly fix: string;
  /** Set if an operator has caused the problem on purpose. A muted problem neither starts nor resolves an alarm. */
  readonly isMuted?: boolean;
  readonly evidence?: TrafficEvidence;
  /** The key of the problem that this one follows from. */
  readonly causedBy?: string;
  /** The other services whose problems follow from this one. */
  readonly affects?: readonly string[];
}

/** A problem that has persisted for its rule's minimum duration. */
export interface Alarm extends Omit<AlarmProblem, "isMuted" | "evidence" | "causedBy" | "affects"> {
  readonly severity: AlarmSeverity;
  /** The impact of the problem, in one sentence. */
  readonly why: string;
  /** When the problem began, in milliseconds since 1970. */
  readonly startedAtMs: number;
  /** Set if the problem was limited to these operations of the service. */
  readonly operations?: readonly string[] | undefined;
}

export interface AlarmNotice {
  readonly cluster: string;
  readonly wallMs: number;
  readonly started: readonly Alarm[];
  readonly resolved: readonly Alarm[];
  /** Alarms that were sent earlier and are still active. */
  readonly ongoing: readonly Alarm[];
  /** Alarms that were sent earlier, and whose place an alarm in `started` takes. Their problem has not ended. */
  readonly replaced?: readonly Alarm[];
}

export function alarmKey({ rule, subject }: Pick<AlarmProblem, "rule" | "subject">): string {
  return `${rule} ${subject}`;
}

/** Returns, for each key, the alarm that has replaced the others. */
export function latestByKey(alarms: readonly Alarm[]): Map<string, Alarm> {
  const oldestFirst = alarms.toSorted((a, b) => a.startedAtMs - b.startedAtMs);
  return new Map(oldestFirst.map((alarm) => [alarmKey(alarm), alarm]));
}
