import { formatDuration } from "../shared/core/duration-text.ts";
import { withoutPort } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import type { InstanceFacts, MeshFacts } from "./facts.ts";
import { newInstanceFix } from "./new-instance-fix.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  ifReplicaIsComplete,
  violationIf,
  weirCommand,
} from "./rule.ts";
import { cliServiceName } from "./service-name.ts";
import { instanceIdsOf, isLeaseOverdue } from "./service-rules.ts";

/** The maximum number of commands in one suggested fix, so that the line stays readable. */
const MAX_COMMANDS = 3;

/** Faults that concern several services, or services and agents together. */
export const REGISTRY_RULES: readonly DiagnosisRule[] = [
  {
    id: "expiry-frozen",
    severity: "error",
    title: "Lease expiry is frozen because many instances stopped sending heartbeats at once",
    why: "The control plane assumes a network failure and keeps the instances registered, so instances that really stopped still receive requests.",
    alarm: { forMs: 60_000, isOwn: true },
    find: (facts) =>
      facts.server?.frozen.map(({ scope, reason, frozenForMs }) => ({
        subject: scope,
        what: `Expiry has been frozen for ${formatDuration(frozenForMs)}: ${reason}.`,
        fix: `${evictions(facts, scope)}    # evict only instances that have really stopped. Expiry resumes when the remaining instances send heartbeats again`,
      })),
  },
  {
    id: "loopback-address",
    severity: "warning",
    title: "An instance is registered with a loopback address, but agents run on other machines",
    why: "Agents on other machines cannot reach the instance.",
    find: (facts) => {
      if (facts.services === undefined || facts.agents === undefined) return undefined;
      const elsewhere = facts.agents.filter(
        ({ isDataPlane, peer }) => isDataPlane && peer !== "" && !isThisMachine(withoutPort(peer)),
      );
      if (elsewhere.length === 0) return [];
      return facts.services.flatMap((service) => {
        const local = (service.instances ?? []).filter(isOnLoopback);
        return violationIf(local.length > 0, () => ({
          subject: cliServiceName(service),
          what: `The service lists ${abbreviateList(instanceIdsOf(local))} at ${local[0]?.instance.address.value}, but agent ${elsewhere[0]?.id} connects from ${elsewhere[0]?.peer}.`,
          fix: newInstanceFix(facts, cliServiceName(service), "", "ADDRESS-OF-ITS-MACHINE:PORT"),
        }));
      });
    },
  },
  {
    id: "nothing-registered",
    severity: "info",
    title: "No service is registered",
    why: "Agents respond to every request with 503 or 404.",
    find: ifReplicaIsComplete(
      (facts) =>
        facts.services &&
        violationIf(facts.services.length === 0 && !facts.externalServices?.length, () => ({
          subject: "services",
          what: "No instance has registered.",
          fix: newInstanceFix(facts, "orders", "", "127.0.0.1:8081"),
        })),
    ),
  },
];

function isOnLoopback({ instance: { address } }: InstanceFacts): boolean {
  return address.kind !== "unix" && isThisMachine(address.value);
}

function evictions(facts: MeshFacts, scope: string): string {
  const silent: string[] = [];
  for (const service of facts.services ?? []) {
    if (silent.length >= MAX_COMMANDS) break;
    if (scope !== "fleet" && scope !== `${service.namespace}/${service.name}`) continue;
    const first = (service.instances ?? [])
      .filter(isLeaseOverdue)
      .slice(0, MAX_COMMANDS - silent.length);
    silent.push(
      ...instanceIdsOf(first).map((id) =>
        weirCommand(facts, `evict ${cliServiceName(service)} ${id}`),
      ),
    );
  }
  return silent.join("; ") || weirCommand(facts, "evict SERVICE INSTANCE");
}
