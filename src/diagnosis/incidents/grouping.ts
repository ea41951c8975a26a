import type { Finding } from "../../api/finding.ts";
import { withoutBrackets, withoutPort } from "../../shared/core/host-port.ts";
import { DEFAULT_NAMESPACE } from "../../shared/core/names.ts";
import type { MeshFacts } from "../facts.ts";
import { type Cause, machineSubject } from "./causes.ts";

/** The rules whose findings form incidents. For one subject, an earlier rule is the more direct statement of the cause. */
const INCIDENT_RULES: readonly string[] = [
  "machine-failing",
  "network-path-failing",
  "service-route-fails",
  "service-unknown",
  "service-without-endpoints",
  "upstream-closed",
  "all-suspect",
  "service-errors",
  "service-refused",
  "service-drops-connections",
  "service-abandoned",
  "service-slow",
  "instance-failing",
  "dependency-failing",
  "service-empty",
  "instance-unhealthy",
  "lease-overdue",
  "unknown-name-called",
  "some-requests-fail",
];

/** The findings about registrations, which a failing machine can cause, but no failing call. */
const MACHINE_EFFECTS: readonly string[] = ["all-suspect", "service-empty", "lease-overdue"];

/** The findings that follow from a machine's failure, although their subject is no service. */
const AGENT_RULES: readonly string[] = ["agent-stale", "agent-disconnected"];

type Groupable = Pick<Finding, "id" | "subject">;

export interface Incident<Member> {
  /** The finding about the cause comes first. */
  readonly members: readonly [Member, ...Member[]];
  /** The other services whose findings follow from the cause. */
  readonly affects: readonly string[];
}

/** Groups the findings that have the same cause. Every other finding is an incident of its own. */
export function groupIncidents<Member extends Groupable>(
  findings: readonly Member[],
  facts: MeshFacts,
): Incident<Member>[] {
  const machineOfAgent = agentsOnFailingMachines(facts);
  const machines = new Set(facts.causes?.machines.map(machineSubject));
  const causeOf = (finding: Member): Cause | undefined => {
    const { id, subject } = finding;
    if (id === "service-refused") return { subject, isRefusal: true };
    if (AGENT_RULES.includes(id)) return machineOfAgent.get(subject);
    if (id === "expiry-frozen") return frozenBy(facts, subject);
    if (!INCIDENT_RULES.includes(id)) return undefined;
    const { cause = { subject } } = facts.causes?.services.get(subject) ?? {};
    return MACHINE_EFFECTS.includes(id) && !machines.has(cause.subject) ? { subject } : cause;
  };
  const subjects = new Set(findings.map(({ subject }) => subject));
  const groups = Map.groupBy(findings, (finding) => {
    const cause = causeOf(finding);
    if (cause === undefined) return finding;
    // A cause can lack a finding, as in a planned outage. One of its victims must not take its place then.
    const subject = subjects.has(cause.subject) ? cause.subject : finding.subject;
    return `${cause.isRefusal ?? false} ${subject}`;
  });
  return Array.from(groups.values(), (group) => {
    const rank = (finding: Member): number => {
      const isCause = causeOf(finding)?.subject === finding.subject;
      return (isCause ? 0 : INCIDENT_RULES.length + 1) + directnessOf(finding.id);
    };
    const members = group.sort((a, b) => rank(a) - rank(b)) as [Member, ...Member[]];
    const services = members.filter(({ id }) => INCIDENT_RULES.includes(id));
    const affects = new Set(services.map(({ subject }) => subject));
    affects.delete(members[0].subject);
    return { members, affects: [...affects] };
  });
}

/** Returns a lower number for a rule that states a cause more directly. */
export function directnessOf(ruleId: string): number {
  return INCIDENT_RULES.includes(ruleId) ? INCIDENT_RULES.indexOf(ruleId) : INCIDENT_RULES.length;
}

function agentsOnFailingMachines({
  causes,
  agents = [],
  lostAgents = [],
}: MeshFacts): Map<string, Cause> {
  const machines = new Set(causes?.machines.map(({ machine }) => machine));
  const onMachines = (machines.size === 0 ? [] : [...agents, ...lostAgents]).flatMap(
    ({ id, peer }) => {
      const machine = machineOfPeer(peer);
      return machines.has(machine)
        ? [[`agent ${id}`, { subject: machineSubject({ machine }) }] as const]
        : [];
    },
  );
  return new Map(onMachines);
}

/** @param scope `fleet`, or a service as `NAMESPACE/NAME` */
function frozenBy({ causes }: MeshFacts, scope: string): Cause | undefined {
  const [machine, ...more] = causes?.machines.filter(({ silentCount }) => silentCount > 0) ?? [];
  if (machine === undefined || more.length > 0) return undefined;
  const isItsScope = (name: string): boolean =>
    [name, `${DEFAULT_NAMESPACE}/${name}`].includes(scope);
  return scope === "fleet" || machine.services.some(isItsScope)
    ? { subject: machineSubject(machine) }
    : undefined;
}

/** Returns the address of a connection's peer in the form in which instances register it. */
export function machineOfPeer(peer: string): string {
  return withoutBrackets(withoutPort(peer)).replace(/^::ffff:(?=[\d.]+$)/, "");
}
