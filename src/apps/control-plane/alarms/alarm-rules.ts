import { ALL_DIAGNOSIS_RULES } from "../../../diagnosis/catalogue.ts";
import type { MeshFacts } from "../../../diagnosis/facts.ts";
import { groupIncidents } from "../../../diagnosis/incidents/grouping.ts";
import { type AlarmProblem, alarmKey } from "./core/alarm.ts";

/** The catalogue rules that define an alarm. A rule also adds its findings to the alarm that its `raises` names. */
export const ALARM_RULES = ALL_DIAGNOSIS_RULES.flatMap(({ id, severity, title, why, alarm }) => {
  if (alarm === undefined) return [];
  const causes = ALL_DIAGNOSIS_RULES.filter((rule) => (rule.raises ?? rule.id) === id);
  const find = (facts: MeshFacts, limit: number) => {
    if (alarm.isPaused?.(facts)) return undefined;
    const found = causes.flatMap((rule) => rule.find(facts, limit) ?? []);
    // A rule raises at most one alarm per subject.
    const bySubject = Map.groupBy(found, ({ subject }) => subject);
    return Array.from(bySubject, ([subject, all]) => ({
      subject,
      what: all.map(({ what }) => what).join(" "),
      fix: all[0]?.fix ?? "",
      ...(all[0]?.evidence && { evidence: all[0].evidence }),
      ...(all[0]?.isMuted && { isMuted: true }),
    }));
  };
  return {
    ...alarm,
    id,
    severity: severity === "error" ? severity : ("warning" as const),
    title,
    why,
    find,
  };
});

/** Links the problems of each incident to their cause, which comes first. */
export function withCauses(problems: readonly AlarmProblem[], facts: MeshFacts): AlarmProblem[] {
  const unplanned = problems.filter(({ isMuted }) => !isMuted);
  const named = unplanned.map((problem) => ({
    id: problem.rule,
    subject: problem.subject,
    problem,
  }));
  const linked = groupIncidents(named, facts).flatMap(
    ({ members: [{ problem: cause }, ...effects], affects }) => [
      affects.length === 0 ? cause : { ...cause, affects },
      ...effects.map(({ problem }) => ({ ...problem, causedBy: alarmKey(cause) })),
    ],
  );
  return [...linked, ...problems.filter(({ isMuted }) => isMuted)];
}
