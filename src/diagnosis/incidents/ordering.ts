import type { Finding } from "../../api/finding.ts";
import type { MeshFacts } from "../facts.ts";
import { PROBLEM_ENDED, SEVERITIES } from "../rule.ts";
import { directnessOf, groupIncidents, type Incident } from "./grouping.ts";

/** An incident without a failure for this long comes after those that are still going on. */
const PAUSED_AFTER_MS = 20_000;

/**
 * Orders findings by incident, the most urgent first. Each incident starts with its cause, which takes the highest
 * severity of its effects.
 */
export function causesFirst(findings: readonly Finding[], facts: MeshFacts): Finding[] {
  const ended = findings.filter(({ what }) => what === PROBLEM_ENDED);
  const current = findings.filter(({ what }) => what !== PROBLEM_ENDED);
  const ranked = groupIncidents(current, facts).map((incident) => {
    const { members, affects } = incident;
    const [first, ...effects] = members;
    const level = Math.min(...members.map(({ severity }) => SEVERITIES.indexOf(severity)));
    const causedBy = { id: first.id, subject: first.subject };
    return {
      rank: [
        level,
        Number(isPaused(incident, facts)),
        -affects.length,
        directnessOf(first.id),
        -badCallsOf(first, facts),
      ],
      findings: [
        {
          ...first,
          severity: SEVERITIES[level] ?? first.severity,
          ...(affects.length > 0 && { affects }),
        },
        ...effects.map((effect) => ({ ...effect, causedBy })),
      ],
    };
  });
  ranked.sort((a, b) => a.rank.map((value, i) => value - (b.rank[i] ?? 0)).find(Boolean) ?? 0);
  return [...ranked.flatMap((incident) => incident.findings), ...ended];
}

/** Each failure of a victim needs a bad call, so this puts the cause first even if its callers have no name. */
function badCallsOf({ subject }: Finding, { causes }: MeshFacts): number {
  const calls = causes?.services.get(subject)?.service.calls;
  return calls ? calls.errors.weight + calls.lost.weight + calls.slow.weight : 0;
}

function isPaused({ members }: Incident<Finding>, { causes }: MeshFacts): boolean {
  return members.every(({ subject }) => {
    const { isDown, hasBrokenRoute, incidents = {} } = causes?.services.get(subject)?.service ?? {};
    const open = Object.values(incidents).filter((one) => one !== undefined);
    const isQuiet =
      open.length > 0 && open.every((one) => one.sinceLastFailureMs > PAUSED_AFTER_MS);
    return isQuiet && !isDown && !hasBrokenRoute;
  });
}
