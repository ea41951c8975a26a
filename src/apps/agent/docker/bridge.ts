import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import { listenForDns } from "../../../shared/dns/dns-listener.ts";
import { errorCodeAndMessage } from "../../../shared/network/error-text.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { repeatTogether } from "../../../shared/timing/repeat.ts";
import type { ApplicationProxy } from "../application/open-application.ts";
import { ServicePortManager } from "../application/service-ports.ts";
import type { CacheDirectory } from "../runtime/io/state-directory.ts";
import { ContainerAddresses } from "./container-addresses.ts";
import { ContainerCalls } from "./container-calls.ts";
import { ContainerDns } from "./container-dns.ts";
import { ContainerNames } from "./container-names.ts";
import type { Containers } from "./containers.ts";
import { DNS_PORT } from "./core/bridge-rules.ts";
import { followNameServers } from "./io/host-name-servers.ts";
import { HostNetwork, type NetworkTool, runNetworkTool } from "./io/host-network.ts";
import { openAddressFile } from "./io/state-files.ts";
import type { ContainerDependencies } from "./managed-container.ts";
import { ServiceAddresses } from "./service-addresses.ts";

/** The interval at which the network, the route and the rules are verified. */
const CHECK_MS = 10_000;

/** This check is rarer, because it starts a process. */
const FIREWALL_CHECK_MS = 30_000;

export interface BridgeOptions {
  /** Default: runs the host's `ip` and `nft`. */
  readonly networkTool?: NetworkTool;
  /** Reads the DNS servers for names outside the mesh. Default: the host's servers. */
  readonly nameServers?: () => readonly string[];
}

interface BridgeDependencies extends ContainerDependencies {
  readonly containers: Containers;
  readonly host: ApplicationProxy;
  readonly cache: CacheDirectory;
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
  options: BridgeOptions,
  cleanup: CleanupStack,
): Promise<() => string | undefined> {
  const { clock, log, engine, containers, host, cache } = deps;
  const { networkTool = runNetworkTool, nameServers: readNameServers = followNameServers() } =
    options;
  let nameServers = readNameServers();
  const subnet = deps.config().docker;
  const calls = new ContainerCalls(deps);
  const names = new ContainerNames(deps, () => addresses);
  const dns = new ContainerDns({
    subnet,
    nameServers: () => nameServers,
    resolve: async (name, source) => names.resolve(name, await calls.identify(source)),
  });
  // The DNS port opens first, so that a second agent on the host fails before it changes the first agent's rules.
  await cleanup.open(
    () => listenForDns(`${subnet.gateway}:${DNS_PORT}`, "--docker", dns).catch(explainBindFailure),
    (open) => open.stop(),
  );
  const network = new HostNetwork(subnet, networkTool);
  cleanup.defer(() => network.remove());
  await network.ensure();
  // Closed ports are not reported as faults, because an address outlives the containers that called it.
  const servicePorts = new ServicePortManager(deps.plane, clock, log, host.config.keepTcpPortsOpen);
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
  containers.observe(() => void ownAddresses.review());

  // The checks are independent, so that the rules are restored even while Docker hangs.
  const networkProblem = keepChecking(deps, cleanup, () => engine.ensureNetwork(subnet));
  const rulesProblem = keepChecking(deps, cleanup, async () => {
    nameServers = readNameServers();
    await network.ensure();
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

function explainBindFailure(error: Error): never {
  const advice: Readonly<Record<string, string>> = {
    EADDRINUSE: `port ${DNS_PORT} is in use; run only one agent with --docker on a host`,
    EADDRNOTAVAIL:
      "the agent is not in Docker's network namespace; give its container network_mode: host",
  };
  const why = advice[errorCodeAndMessage(error.cause).code];
  throw why === undefined
    ? error
    : new MeshError("LISTEN_FAILED", `cannot serve DNS to containers: ${why}`, { cause: error });
}
