import type { Finding } from "../ports/finding.ts";
import type { MeshFacts } from "./facts.ts";

/** `error`: requests fail or will. `warning`: one more fault and they do. `info`: good to know. */
export const SEVERITIES = ["error", "warning", "info"] as const;

export type Severity = (typeof SEVERITIES)[number];

/** The rest leaves room for one bad day. */
export const NEAR_LIMIT = 0.8;

/** What one rule found wrong, once for each subject. */
export interface Found {
  /** The thing that is wrong, for example `default/orders` or `agent web-1`. */
  readonly subject: string;
  /** One sentence with figures. */
  readonly what: string;
  /** The exact command or configuration line that repairs it. */
  readonly fix: string;
  /** The rule's own severity when left out. */
  readonly severity?: Severity;
  /** An operator works on it: it starts no alarm, and ends none. */
  readonly isMuted?: boolean;
}

/**
 * One kind of fault. Ids are part of the interface: scripts ignore or wait for them, so they never
 * change.
 */
export interface Rule<Facts = MeshFacts> {
  readonly id: string;
  readonly severity: Severity;
  /** The kind of fault in a few words, for the tables in the docs. */
  readonly title: string;
  /** Why it matters, in one sentence. */
  readonly why: string;
  /** Makes it an alarm, of the rule's own severity. Its subjects then never change: replicas and settings refer to them. */
  readonly alarm?: AlarmTerms;
  /** The id of a more general rule, whose alarm it raises. */
  readonly raises?: string;
  /** @param limit `alarm.limit`, or that of the alarms file @returns `undefined` when the facts that it needs are missing. */
  readonly find: (facts: Facts, limit: number) => readonly Found[] | undefined;
}

interface AlarmTerms {
  /** How long a problem must last. */
  readonly forMs: number;
  /** Only the replica itself sees it, so it notifies the others. */
  readonly isOwn?: boolean;
  /** A threshold that the alarms file can change, and its name there. A duration is in milliseconds. */
  readonly limit?: number;
  readonly limitName?: "percent" | "above" | "days";
  /** While true, the facts may mislead: no alarm starts or ends. */
  readonly isPaused?: (facts: MeshFacts) => boolean;
}

/** The results of all rules. */
export interface Verdicts {
  /** Errors first, then by rule. */
  readonly findings: readonly Finding[];
  /** Ids of rules that had the facts they need. */
  readonly checked: readonly string[];
  readonly notChecked: readonly string[];
}

/** Evaluates one rule with its default threshold. */
export function applyRule<Facts>(rule: Rule<Facts>, facts: Facts): readonly Found[] | undefined {
  return rule.find(facts, rule.alarm?.limit ?? 0);
}

/** @param resultOf lets a caller supply results that it has already computed */
export function judge<Facts extends MeshFacts>(
  rules: readonly Rule<Facts>[],
  facts: Facts,
  resultOf: typeof applyRule<Facts> = applyRule,
): Verdicts {
  const findings: Finding[] = [];
  const checked: string[] = [];
  const notChecked: string[] = [];
  const known = new Set<string>();
  for (const rule of rules) {
    const { id, severity, why, raises = id } = rule;
    const found = resultOf(rule, facts);
    (found === undefined ? notChecked : checked).push(id);
    for (const one of found ?? []) {
      findings.push({ id, severity, why, ...one });
      known.add(`${raises} ${one.subject}`);
    }
  }
  // No alarm fires beside a clean check, not even one of another replica.
  for (const { rule: id, isFiring, isPresent, ...alarm } of facts.alarms?.alarms ?? []) {
    if (isFiring && isPresent && !known.has(`${id} ${alarm.subject}`))
      findings.push({ id, ...alarm });
  }
  const rank = (finding: Finding): number => SEVERITIES.indexOf(finding.severity);
  return { findings: findings.sort((a, b) => rank(a) - rank(b)), checked, notChecked };
}

/** The subject for a fault of the replica itself. */
export function thisServer({ server }: MeshFacts): string {
  return `server ${server?.replicaId}`;
}

export function isWithoutNats({ cluster }: MeshFacts): boolean {
  return cluster?.bus?.isConnected === false;
}

/** A command with the flags to reach the same control plane. @param command without `weir`, for example `agents`. */
export function weir({ target }: MeshFacts, command: string): string {
  return `weir ${command}${target.flags}`;
}

/** Turns a message of another program into a sentence. */
export function sentence(text: string): string {
  const capital = `${text.charAt(0).toUpperCase()}${text.slice(1)}`;
  return /[.!?]$/.test(capital) ? capital : `${capital}.`;
}

/** One finding, or none. */
export function onlyIf(isWrong: boolean, found: () => Found): Found[] {
  return isWrong ? [found()] : [];
}

/** More names would make a sentence unreadable. */
const MAX_NAMED = 3;

/** `a, b, c and 4 more`. */
export function someOf(names: readonly string[]): string {
  const rest = names.length - MAX_NAMED;
  const named = names.slice(0, MAX_NAMED).join(", ");
  return rest > 0 ? `${named} and ${rest} more` : named;
}
