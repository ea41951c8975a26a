import type { CallFault } from "../../telemetry/core/health/traffic-breakdown.ts";
import { findOrigins, type Origin } from "./call-graph.ts";
import { changesBefore, onsetOf, type PrecedingChanges } from "./changes.ts";
import { type Culprits, findCulprits } from "./culprits.ts";
import type { MeshEvidence, ServiceEvidence } from "./evidence.ts";
import { type FailingMachine, findNetworkFaults } from "./network.ts";
import { type FailingPath, failsForEveryone, type OwnFault, onlyCallingMachine } from "./paths.ts";

/** A thing that an incident can start at. Refusals are apart from their service, because they never reach it. */
export interface Cause {
  /** The subject of the findings about it. */
  readonly subject: string;
  readonly isRefusal?: boolean;
}

export interface ServiceVerdict {
  readonly service: ServiceEvidence;
  /** Where the service's problem starts. */
  readonly cause: Cause;
  /** Whether the link to the cause rests on calls that another service of the same agent may have made. */
  readonly isUnsure?: boolean | undefined;
  /** Set only if the problem starts at the service itself. */
  readonly own?: OwnProblem | undefined;
}

export interface OwnProblem extends PrecedingChanges {
  readonly culprits: Culprits | undefined;
  /** Set if only one machine calls the culprits, so that the evidence cannot tell them from the network. */
  readonly onlyCaller: string | undefined;
  /** How the service harms callers that have a problem; `undefined` if it has no such caller. */
  readonly harm: CallFault | undefined;
}

export interface MeshCauses {
  readonly services: ReadonlyMap<string, ServiceVerdict>;
  readonly machines: readonly FailingMachine[];
  readonly paths: readonly FailingPath[];
}

export function machineSubject({ machine }: Pick<FailingMachine, "machine">): string {
  return `machine ${machine}`;
}

export function pathSubject({ machines }: FailingPath): string {
  return `network between ${machines[0]} and ${machines[1]}`;
}

/** Decides where the problem of each service starts, as narrowly as the evidence allows. */
export function findCauses(evidence: MeshEvidence): MeshCauses {
  const origins = findOrigins(evidence.services);
  const harms = harmsOf(evidence.services, origins);
  const own = new Map(
    evidence.services
      .filter((service) => origins.get(service.name)?.service === service)
      .map((service) => [
        service.name,
        { culprits: findCulprits(service), cycle: origins.get(service.name)?.cycle },
      ]),
  );
  const network = findNetworkFaults(evidence, own);
  const verdictOf = (service: ServiceEvidence): ServiceVerdict => {
    const origin = origins.get(service.name) ?? { service };
    const { name } = origin.service;
    const { isUnsure } = origin;
    if (origin.fault === "refused" && origin.service.incidents.refused)
      return { service, isUnsure, cause: { subject: name, isRefusal: true } };
    const place = placeOf(origin.service, own.get(name), network);
    if (place !== undefined) return { service, isUnsure, cause: { subject: place } };
    if (origin.service !== service) return { service, isUnsure, cause: { subject: name } };
    const culprits = own.get(name)?.culprits;
    const serving = service.instances.filter(({ id, state }) => id !== "" && state !== "gone");
    const suspects = culprits?.isNarrow ? culprits.instances : serving;
    const problem = {
      culprits,
      onlyCaller: culprits && onlyCallingMachine(evidence, name, culprits.instances),
      harm: harms.get(name),
      ...changesBefore(service, suspects, onsetOf(service)),
    };
    return { service, cause: { subject: name }, own: problem };
  };
  return {
    ...network,
    services: new Map(evidence.services.map((service) => [service.name, verdictOf(service)])),
  };
}

/** Whether a rule about the service's own traffic or instances reports it. */
export function hasProblem({ isDown, hasBrokenRoute, incidents }: ServiceEvidence): boolean {
  const { failed, abandoned, slow, broken } = incidents;
  return isDown || hasBrokenRoute || (failed ?? abandoned ?? slow ?? broken) !== undefined;
}

function harmsOf(
  services: readonly ServiceEvidence[],
  origins: ReadonlyMap<string, Origin>,
): Map<string, CallFault> {
  const harms = new Map<string, CallFault>();
  for (const victim of services.filter(hasProblem)) {
    const { service, fault } = origins.get(victim.name) ?? {};
    if (service === undefined || fault === undefined) continue;
    if (fault !== "refused" || !service.incidents.refused) harms.set(service.name, fault);
  }
  return harms;
}

/** Returns the machine or the path that accounts for a service's own problem. */
function placeOf(
  service: ServiceEvidence,
  own: OwnFault | undefined,
  { machines, paths }: Pick<MeshCauses, "machines" | "paths">,
): string | undefined {
  if (service.hasBrokenRoute) return undefined;
  // In a cycle, the instances on other machines fail too, because their calls lead back to the fault.
  const isSpread = own?.cycle !== undefined && !own.culprits?.isNarrow;
  const failing = isSpread ? [] : (own?.culprits?.instances ?? []);
  const isWithin = (addresses: readonly string[]): boolean =>
    failing.every(({ machine }) => addresses.includes(machine));
  const machine = machines.find(
    (one) => one.services.includes(service.name) && isWithin([one.machine, ...one.peers]),
  );
  if (machine !== undefined) return machineSubject(machine);
  const { errors, lost } = service.calls;
  // An error response has crossed the network.
  if (own?.cycle === undefined && service.incidents.failed && errors.weight > lost.weight)
    return undefined;
  const reached = own?.cycle === undefined || failsForEveryone(own) ? [service.name] : own.cycle;
  const path = paths.find(
    (one) =>
      one.services.some((name) => reached.includes(name)) &&
      isWithin([...one.machines, ...(one.others ?? [])]),
  );
  return path && pathSubject(path);
}
