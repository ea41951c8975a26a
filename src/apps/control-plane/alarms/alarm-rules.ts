import { CATALOGUE } from "../../../diagnosis/catalogue.ts";
import type { MeshFacts } from "../../../diagnosis/facts.ts";

/** The rules of the catalogue that are alarms, each with those that raise it. */
export const ALARM_RULES = CATALOGUE.flatMap(({ id, severity, title, why, alarm }) => {
  if (alarm === undefined) return [];
  const causes = CATALOGUE.filter((rule) => (rule.raises ?? rule.id) === id);
  const find = (facts: MeshFacts, limit: number) => {
    if (alarm.isPaused?.(facts)) return undefined;
    const found = causes.flatMap((rule) => rule.find(facts, limit) ?? []);
    // A subject has one alarm of a rule.
    const bySubject = Map.groupBy(found, ({ subject }) => subject);
    return Array.from(bySubject, ([subject, all]) => ({
      subject,
      what: all.map(({ what }) => what).join(" "),
      fix: all[0]?.fix ?? "",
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
