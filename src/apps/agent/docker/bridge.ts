import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { repeatTogether } from "../../../shared/timing/repeat.ts";
import type { ApplicationProxy } from "../application/open-application.ts";
import { ServicePortManager } from "../application/service-ports.ts";
import type { CacheDirectory } from "../runtime/io/state-directory.ts";
import type { BridgeGateway } from "./bridge-gateway.ts";
import { ContainerAddresses } from "./container-addresses.ts";
import { ContainerCalls } from "./container-calls.ts";
import { ContainerNames } from "./container-names.ts";
import type { Containers } from "./containers.ts";
import { openAddressFile } from "./io/state-files.ts";
import type { ContainerDependencies } from "./managed-container.ts";
import { ServiceAddresses } from "./service-addresses.ts";

/** The interval at which the network, the route and the rules are verified. */
const CHECK_MS = 10_000;

/** This check is rarer, because it starts a process. */
const FIREWALL_CHECK_MS = 30_000;

interface BridgeDependencies extends ContainerDependencies {
  readonly containers: Containers;
  readonly host: ApplicationProxy;
  readonly cache: CacheDirectory;
  admitsDirectCalls(service: ServiceKey): boolean;
  /** Resolves when the agent has read the existing containers. Calls and queries wait for it. */
  readonly containersRead: Promise<void>;
}

/**
 * Opens the path of the containers' calls: DNS, the service addresses and the network rules.
 * @returns a function that returns the current problem of that path
 * @throws MeshError
 */
export async function openBridge(
  deps: BridgeDependencies,
  gateway: BridgeGateway,
  cleanup: CleanupStack,
): Promise<() => string | undefined> {
  const { clock, log, engine, containers, host, cache } = deps;
  const { network } = gateway;
  const subnet = deps.config().docker;
  const calls = new ContainerCalls(deps);
  const names = new ContainerNames(deps, () => addresses);
  await gateway.ensure();
  // Closed ports are not reported as faults, because an address outlives the containers that called it.
  const servicePorts = new ServicePortManager(
    deps.plane.table,
    clock,
    log,
    host.config.keepTcpPortsOpen,
  );
  const addresses: ServiceAddresses = new ServiceAddresses({
    subnet,
    clock,
    log,
    network,
    plane: host.proxy.plane,
    servicePorts,
    file: openAddressFile(cache, subnet.cidr, log),
    localPortsOf: (service) => containers.portsOf(service),
    accept: (socket, called, refused) => void calls.serve(socket, called, refused),
  });
  cleanup.defer(() => addresses.stop());
  gateway.resolve = async (name, source) => names.resolve(name, await calls.identify(source));
  cleanup.defer(() => {
    gateway.resolve = undefined;
  });
  await addresses.review();
  const ownAddresses = new ContainerAddresses({
    gateway: subnet.gateway,
    log,
    network,
    servicePorts,
    plane: deps.plane,
    holders: () => containers.history.all,
    accept: (socket, called, refused) => void calls.serve(socket, called, refused),
  });
  cleanup.defer(() => ownAddresses.stop());
  containers.observe(() => void Promise.all([addresses.reviewPorts(), ownAddresses.review()]));

  // The checks are independent, so that the rules are restored even while Docker hangs.
  const networkProblem = keepChecking(deps, cleanup, () => engine.ensureNetwork(subnet));
  const rulesProblem = keepChecking(deps, cleanup, async () => {
    await gateway.ensure();
    await Promise.all([addresses.review(), ownAddresses.review()]);
  });
  const firewallProblem = keepChecking(
    deps,
    cleanup,
    () => network.checkFirewall(),
    FIREWALL_CHECK_MS,
  );
  return () =>
    rulesProblem() ??
    networkProblem() ??
    firewallProblem() ??
    addresses.problem ??
    ownAddresses.problem;
}

/** Repeats a check, one run at a time. @returns a function that returns the failure of the last run */
function keepChecking(
  { clock, log }: BridgeDependencies,
  cleanup: CleanupStack,
  check: () => Promise<void>,
  intervalMs = CHECK_MS,
): () => string | undefined {
  let problem: string | undefined;
  let [isChecking, isClosed] = [false, false];
  const run = async (): Promise<void> => {
    if (isChecking) return;
    isChecking = true;
    const found = await check().then(() => undefined, errorMessage);
    if (found !== undefined && found !== problem && !isClosed) log.error({}, found);
    [problem, isChecking] = [found, false];
  };
  cleanup.defer(repeatTogether(clock, intervalMs, () => void run()));
  cleanup.defer(() => {
    isClosed = true;
  });
  return () => problem;
}
