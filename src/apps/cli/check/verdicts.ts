import type { Diagnosis, Finding } from "../../../api/finding.ts";
import {
  type DiagnosisResults,
  evaluateDiagnosisRules,
  SEVERITIES,
} from "../../../diagnosis/rule.ts";
import type { CheckFacts, CheckRule } from "./facts.ts";
import { KUBERNETES_RULES } from "./kubernetes-rules.ts";
import { ALL_RULES, LOCAL_RULES } from "./rules.ts";

/** Combines the replica's diagnosis with what only this machine can see. */
export function verdictsOf(facts: CheckFacts): DiagnosisResults {
  // Without `--kubernetes`, its rules do not count as skipped.
  const isAsked = (rule: CheckRule): boolean =>
    facts.kubernetes !== undefined || !KUBERNETES_RULES.includes(rule);
  const local = evaluateDiagnosisRules(LOCAL_RULES.filter(isAsked), facts);
  const {
    findings = [],
    checked = [],
    notChecked = [],
  }: Partial<Diagnosis> = facts.diagnosis ?? {};
  const isRepeated = ({ id, subject }: Finding): boolean => {
    const hasAlarm = LOCAL_RULES.some((rule) => rule.id === id && rule.alarm !== undefined);
    // An alarm may concern another replica.
    return local.findings.some((one) => one.id === id && (!hasAlarm || one.subject === subject));
  };
  const ran = new Set([
    ...local.checked,
    ...checked.filter((id) => !local.notChecked.includes(id)),
  ]);
  const known = [
    ...new Set([...ALL_RULES.filter(isAsked).map(({ id }) => id), ...checked, ...notChecked]),
  ];
  return {
    findings: byUrgency([...findings.filter((one) => !isRepeated(one)), ...local.findings]),
    checked: known.filter((id) => ran.has(id)),
    notChecked: known.filter((id) => !ran.has(id)),
  };
}

/** Sorts by severity, and keeps each effect behind its cause. */
function byUrgency(findings: readonly Finding[]): Finding[] {
  let level = 0;
  const ranked = findings.map((finding) => {
    if (finding.causedBy === undefined) level = SEVERITIES.indexOf(finding.severity);
    return { finding, level };
  });
  return ranked.sort((a, b) => a.level - b.level).map(({ finding }) => finding);
}
