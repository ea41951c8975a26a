import type { Finding } from "../api/finding.ts";
import type { TrafficEvidence } from "../telemetry/core/health/main-cause.ts";
import type { MeshFacts } from "./facts.ts";

/** `error`: requests fail or will fail. `warning`: one more fault makes requests fail. `info`: informational. */
export const SEVERITIES = ["error", "warning", "info"] as const;

export type Severity = (typeof SEVERITIES)[number];

/** The share of a capacity limit that triggers a warning. The remainder leaves headroom for a spike. */
export const NEAR_LIMIT_SHARE = 0.8;

/** The `forMs` of an alarm that fires only as the cause of another alarm. */
export const ONLY_AS_CAUSE = Number.POSITIVE_INFINITY;

/** Describes an alarm during the `resolveAfter` period that follows its problem. */
export const PROBLEM_ENDED =
  "The problem has ended. Its alarm is resolved shortly unless the problem returns.";

export interface RuleViolation {
  /** The thing that is wrong, for example `default/orders` or `agent web-1`. */
  readonly subject: string;
  /** One sentence that describes the problem, with figures. */
  readonly what: string;
  /** The exact command or configuration line that fixes the problem. */
  readonly fix: string;
  /** Defaults to the rule's severity. */
  readonly severity?: Severity;
  /** Whether an operator has caused the problem on purpose, or another rule reports it. A muted finding neither starts nor ends an alarm. */
  readonly isMuted?: boolean;
  readonly evidence?: TrafficEvidence;
}

/** A check for one kind of fault. Rule ids never change, because users' scripts refer to them. */
export interface DiagnosisRule<Facts = MeshFacts> {
  readonly id: string;
  readonly severity: Severity;
  /** The kind of fault in a few words, for the tables in the docs. */
  readonly title: string;
  /** Why the fault matters, in one sentence. */
  readonly why: string;
  /**
   * If set, the rule also raises alarms of the same severity. Replicas and settings identify alarms by subject, so keep
   * subjects stable.
   */
  readonly alarm?: AlarmTerms;
  /** The id of a more general rule whose alarm this rule raises. */
  readonly raises?: string;
  /** Returns the violations; `undefined` if facts are missing. `limit` is `alarm.limit` or its configured override. */
  readonly find: (facts: Facts, limit: number) => readonly RuleViolation[] | undefined;
}

interface AlarmTerms {
  /** How long a problem must last before the alarm fires. */
  readonly forMs: number;
  /** Whether only the affected replica can detect the problem, and so must notify the other replicas. */
  readonly isOwn?: boolean;
  /** A threshold that the alarms file can override under `limitName`. Durations are in milliseconds. */
  readonly limit?: number;
  readonly limitName?: "percent" | "above" | "days";
  /** While this returns true, the facts are unreliable and no alarm starts or ends. */
  readonly isPaused?: (facts: MeshFacts) => boolean;
}

export interface DiagnosisResults {
  /** Sorted by severity (errors first), then by rule. */
  readonly findings: readonly Finding[];
  /** The ids of the rules that could be evaluated, because their input was available. */
  readonly checked: readonly string[];
  readonly notChecked: readonly string[];
}

export function applyRule<Facts>(
  rule: DiagnosisRule<Facts>,
  facts: Facts,
): readonly RuleViolation[] | undefined {
  return rule.find(facts, rule.alarm?.limit ?? 0);
}

/** @param resultOf lets a caller supply precomputed results */
export function evaluateDiagnosisRules<Facts extends MeshFacts>(
  rules: readonly DiagnosisRule<Facts>[],
  facts: Facts,
  resultOf: typeof applyRule<Facts> = applyRule,
): DiagnosisResults {
  const findings: Finding[] = [];
  const checked: string[] = [];
  const notChecked: string[] = [];
  const known = new Set<string>();
  for (const rule of rules) {
    const { id, severity, why, raises = id } = rule;
    const found = resultOf(rule, facts);
    (found === undefined ? notChecked : checked).push(id);
    for (const { isMuted: _, evidence: __, ...one } of found ?? []) {
      findings.push({ id, severity, why, ...one });
      known.add(`${raises} ${one.subject}`);
    }
  }
  // Adds firing alarms, including those of other replicas, so that a check lists every alarm that an operator received.
  for (const { rule: id, isFiring, isPresent, ...alarm } of facts.alarms?.alarms ?? []) {
    if (!isFiring || known.has(`${id} ${alarm.subject}`)) continue;
    findings.push({ id, ...alarm, ...(!isPresent && { severity: "info", what: PROBLEM_ENDED }) });
  }
  const rank = (finding: Finding): number => SEVERITIES.indexOf(finding.severity);
  return { findings: findings.sort((a, b) => rank(a) - rank(b)), checked, notChecked };
}

/** Whether the subject of an alarm with this id is a service. */
export function isServiceAlarm(ruleId: string): boolean {
  return /^(service|instance|dependency)-/.test(ruleId);
}

export function replicaSubject({ server }: MeshFacts): string {
  return `server ${server?.replicaId}`;
}

export function isWithoutNats({ cluster }: MeshFacts): boolean {
  return cluster?.bus?.isConnected === false;
}

/** Skips a check of missing instances at a replica that may lack some, because agents then keep the endpoints that they know. */
export function ifReplicaIsComplete(find: DiagnosisRule["find"]): DiagnosisRule["find"] {
  return (facts, limit) => {
    const { isSettled, isCutOff } = facts.server ?? {};
    return isSettled === false || isCutOff ? undefined : find(facts, limit);
  };
}

/** Builds a `weir` command that targets the checked control plane. @param command for example `agents` */
export function weirCommand({ target }: MeshFacts, command: string): string {
  // The flags must precede a comment, or the shell would ignore them.
  const commentAt = command.includes("    # ") ? command.indexOf("    # ") : command.length;
  return `weir ${command.slice(0, commentAt)}${target.flags}${command.slice(commentAt)}`;
}

export function toSentence(text: string): string {
  const capital = `${text.charAt(0).toUpperCase()}${text.slice(1)}`;
  return /[.!?]$/.test(capital) ? capital : `${capital}.`;
}

export function violationIf(isWrong: boolean, found: () => RuleViolation): RuleViolation[] {
  return isWrong ? [found()] : [];
}

const MAX_NAMED = 3;

/** Abbreviates a list of names, as in `a, b, c and 4 more`. */
export function abbreviateList(names: readonly string[]): string {
  const rest = names.length - MAX_NAMED;
  const named = names.slice(0, MAX_NAMED).join(", ");
  return rest > 0 ? `${named} and ${rest} more` : named;
}
