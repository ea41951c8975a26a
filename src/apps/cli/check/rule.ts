import type { CheckFacts } from "./facts.ts";

/** `error`: requests fail or will. `warning`: one more fault and they do. `info`: good to know. */
export const SEVERITIES = ["error", "warning", "info"] as const;

export type Severity = (typeof SEVERITIES)[number];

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
}

/**
 * One kind of fault. Ids are part of the interface: scripts ignore or wait for them, so they never
 * change.
 */
export interface Rule {
  readonly id: string;
  readonly severity: Severity;
  /** The kind of fault in a few words, for the table in docs/checks.md. */
  readonly title: string;
  /** Why it matters, in one sentence. */
  readonly why: string;
  /** @returns `undefined` when the facts that it needs are missing. */
  readonly find: (facts: CheckFacts) => readonly Found[] | undefined;
}

export interface Finding extends Required<Found> {
  readonly id: string;
  readonly why: string;
}

/** The results of all rules. */
export interface Verdicts {
  /** Errors first, then by rule. */
  readonly findings: readonly Finding[];
  /** Ids of rules that had the facts they need. */
  readonly checked: readonly string[];
  readonly notChecked: readonly string[];
}

export function judge(rules: readonly Rule[], facts: CheckFacts): Verdicts {
  const findings: Finding[] = [];
  const checked: string[] = [];
  const notChecked: string[] = [];
  for (const { id, severity, why, find } of rules) {
    const found = find(facts);
    (found === undefined ? notChecked : checked).push(id);
    for (const one of found ?? []) findings.push({ id, severity, why, ...one });
  }
  findings.push(...otherAlarms(findings, facts));
  const rank = (finding: Finding): number => SEVERITIES.indexOf(finding.severity);
  return { findings: findings.sort((a, b) => rank(a) - rank(b)), checked, notChecked };
}

/** Alarms that no rule has found at least as severe, such as those of other replicas: no alarm fires beside a clean check. */
function otherAlarms(findings: readonly Finding[], { alarms, server }: CheckFacts): Finding[] {
  // Rules word these subjects differently, but there is only one of each; and `replica a` is `server a`.
  const single = ["clocks", "policies", `server ${server?.replicaId}`];
  const found = new Set(
    findings.flatMap(({ id, severity, subject }) =>
      [subject.replace(/^replica /, "server "), ...single].map((one) => `${id} ${severity} ${one}`),
    ),
  );
  return (alarms?.alarms ?? []).flatMap(({ rule: id, isFiring, isPresent, ...alarm }) => {
    const isFound = [alarm.severity, "error"].some((one) =>
      found.has(`${id} ${one} ${alarm.subject}`),
    );
    return isFiring && isPresent && !isFound ? { id, ...alarm } : [];
  });
}

/** A command with the flags to reach the same control plane. @param command without `weir`, for example `agents`. */
export function weir({ target }: CheckFacts, command: string): string {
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
