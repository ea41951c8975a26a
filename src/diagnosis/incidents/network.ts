/** Finds the faults that several services share: a machine, or the network path between two machines. */
import { findCulprits, isErrorResponse } from "./culprits.ts";
import type { InstanceEvidence, MeshEvidence, ServiceEvidence } from "./evidence.ts";
import { findLossyPaths } from "./lossy-paths.ts";
import { distinct, type FailingPath, findPaths, type OwnFaults } from "./paths.ts";

/** This share of a machine's instances must fail. An instance without calls shows no failure. */
const MIN_FAILING_SHARE = 0.7;

export interface FailingMachine {
  readonly machine: string;
  readonly services: readonly string[];
  readonly instanceCount: number;
  readonly silentCount: number;
  /** The machines that reach this one badly, if that is the evidence. */
  readonly peers: readonly string[];
}

export function findNetworkFaults(
  evidence: MeshEvidence,
  own: OwnFaults,
): { readonly machines: FailingMachine[]; readonly paths: FailingPath[] } {
  const lossy = findLossyPaths(evidence);
  // Where agents have measured a loss, the delays on other paths are more likely its effect than a second fault.
  const paths = lossy.length > 0 ? lossy : findPaths(evidence, own);
  const onPaths = new Set(paths.flatMap(({ services }) => services));
  const failing = findMachines(evidence, own, onPaths);
  const byMachine = new Map(failing.map((one) => [one.machine, one]));
  for (const machine of new Set(paths.flatMap((path) => path.machines))) {
    const its = paths.filter((path) => path.machines.includes(machine));
    const known = byMachine.get(machine);
    if (its.length < 2 && known === undefined) continue;
    const services = [...(known?.services ?? []), ...its.flatMap((path) => path.services)];
    const peers = its.flatMap((path) => path.machines).filter((one) => one !== machine);
    byMachine.set(machine, {
      instanceCount: 0,
      silentCount: 0,
      ...known,
      machine,
      peers,
      services: distinct(services),
    });
  }
  return {
    machines: [...byMachine.values()],
    paths: paths.filter((path) => !path.machines.some((one) => byMachine.has(one))),
  };
}

/** Returns the instances whose failure may be that of their machine, and not of something that they call. */
function failingInstancesOf(service: ServiceEvidence, own: OwnFaults): InstanceEvidence[] {
  const isOwn = own.has(service.name);
  const culprits = isOwn ? own.get(service.name)?.culprits : findCulprits(service);
  const isLocal = distinct(culprits?.instances.map(({ machine }) => machine) ?? []).length === 1;
  const isMute = ({ cause }: InstanceEvidence): boolean =>
    culprits?.symptom === "failed" && culprits.isNarrow && !isErrorResponse(cause);
  return service.instances.filter((one) => {
    if (isOwn && one.state === "unhealthy") return true;
    if (one.state !== "serving" || !culprits?.instances.includes(one)) return false;
    return one.cause === "no connection" || (isLocal && (isOwn || isMute(one)));
  });
}

/** @param onPaths the services whose failures a path already explains */
function findMachines(
  { services, census }: MeshEvidence,
  own: OwnFaults,
  onPaths: ReadonlySet<string>,
): FailingMachine[] {
  const failing = services.flatMap((service) =>
    [
      ...service.instances.filter(isSilent),
      ...(onPaths.has(service.name) ? [] : failingInstancesOf(service, own)),
    ]
      .filter(({ machine }) => machine !== "")
      .map((one) => ({ ...one, service: service.name })),
  );
  const suspects = [...Map.groupBy(failing, ({ machine }) => machine)];
  if (suspects.length === 0 || failing.length < 2) return [];
  const { residents, machineCount } = census(new Set(suspects.map(([machine]) => machine)));
  const residentsOn = Map.groupBy(residents, ({ machine }) => machine);
  return suspects.flatMap(([machine, known]) => {
    const keys = new Set(known.map(({ service, id }) => `${service} ${id}`));
    const others = (residentsOn.get(machine) ?? []).filter(
      ({ service, id }) => !keys.has(`${service} ${id}`),
    );
    const overdue = others.filter((one) => one.isSilent);
    const names = distinct([...known, ...overdue].map(({ service }) => service));
    const instanceCount = known.length + overdue.length;
    const hasPeers = machineCount > (residentsOn.has(machine) ? 1 : 0);
    const isWhole = instanceCount >= MIN_FAILING_SHARE * (known.length + others.length);
    const isOrigin = known.some((one) => isSilent(one) || own.has(one.service));
    if (names.length < 2 || !isWhole || !hasPeers || !isOrigin) return [];
    const silentCount = known.filter(isSilent).length + overdue.length;
    return { machine, services: names, instanceCount, silentCount, peers: [] };
  });
}

function isSilent({ state }: InstanceEvidence): boolean {
  return state === "silent" || state === "expired";
}
