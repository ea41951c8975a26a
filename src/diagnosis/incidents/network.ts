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
  const inferred = findPaths(evidence, own).filter(
    (path) => !lossy.some((one) => explains(one, path)),
  );
  const paths = [...lossy, ...inferred];
  const pathsAt = Map.groupBy(
    paths.flatMap((path) => path.machines.map((machine) => ({ machine, path }))),
    ({ machine }) => machine,
  );
  const hasSeveral = (machine: string): boolean => (pathsAt.get(machine)?.length ?? 0) > 1;
  const onPaths = new Set(paths.flatMap(({ services }) => services));
  const failing = findMachines(evidence, own, onPaths);
  const byMachine = new Map(failing.map((one) => [one.machine, one]));
  for (const [machine, ends] of pathsAt) {
    const its = ends.map(({ path }) => path);
    const known = byMachine.get(machine);
    const peers = its.flatMap((path) => path.machines).filter((one) => one !== machine);
    if (known === undefined && (!hasSeveral(machine) || peers.some(hasSeveral))) continue;
    const services = [...(known?.services ?? []), ...its.flatMap((path) => path.services)];
    byMachine.set(machine, {
      instanceCount: 0,
      silentCount: 0,
      ...known,
      machine,
      peers,
      services: distinct(services),
    });
  }
  const { single = [], shared = [] } = Object.groupBy(
    paths.filter((path) => !path.machines.some((one) => byMachine.has(one))),
    (path) => (path.machines.some(hasSeveral) ? "shared" : "single"),
  );
  return { machines: [...byMachine.values()], paths: [...single, ...asOnePath(shared)] };
}

/** Delays next to a measured loss are more likely its effect than a second fault. */
function explains(lossy: FailingPath, { machines, sign }: FailingPath): boolean {
  const common = machines.filter((one) => lossy.machines.includes(one));
  return common.length >= (sign === "calls" ? 1 : 2);
}

/** Paths that share their machines with others have one fault. The first pair names it, so that its alarm stays the same. */
function asOnePath(paths: readonly FailingPath[]): FailingPath[] {
  const [first] = paths.toSorted((a, b) => a.machines.join().localeCompare(b.machines.join()));
  if (first === undefined) return [];
  const machines = distinct(paths.flatMap((path) => path.machines));
  const services = distinct(paths.flatMap((path) => path.services));
  return [{ ...first, services, others: machines.filter((one) => !first.machines.includes(one)) }];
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
