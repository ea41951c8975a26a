import type { AdminPageBodies } from "./mesh.ts";

type Ranked = Pick<
  AdminPageBodies["alarms"]["alarms"][number],
  "rule" | "subject" | "severity" | "causedBy"
>;

/** Puts incidents with an error first, and the cause first within each incident, even if only its effects are errors. */
export function sortedAlarms<Alarm extends Ranked>(alarms: readonly Alarm[]): Alarm[] {
  const isEffect = ({ causedBy }: Alarm): number => Number(causedBy !== undefined);
  const errorsFirst = alarms.toSorted((a, b) => a.severity.localeCompare(b.severity));
  const incidents = new Map<string, Alarm[]>();
  for (const alarm of errorsFirst) {
    const key = alarm.causedBy ?? `${alarm.rule} ${alarm.subject}`;
    incidents.set(key, [...(incidents.get(key) ?? []), alarm]);
  }
  return [...incidents.values()].flatMap((one) => one.sort((a, b) => isEffect(a) - isEffect(b)));
}
