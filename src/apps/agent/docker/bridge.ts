import { Resolver } from "node:dns";
import type { Socket } from "node:net";
import { resetSocket } from "../../../proxy/connections/reset-socket.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { listenForDns } from "../../../shared/dns/dns-listener.ts";
import { errorCodeAndMessage } from "../../../shared/network/error-text.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { repeatTogether } from "../../../shared/timing/repeat.ts";
import type { ApplicationProxy } from "../application/open-application.ts";
import { ServicePortManager } from "../application/service-ports.ts";
import type { CacheDirectory } from "../runtime/io/state-directory.ts";
import { ContainerDns } from "./container-dns.ts";
import type { Containers } from "./containers.ts";
import { DNS_PORT } from "./core/bridge-rules.ts";
import { HostNetwork, type NetworkTool, runNetworkTool } from "./io/host-network.ts";
import { openAddressFile } from "./io/state-files.ts";
import type { ContainerDependencies } from "./managed-container.ts";
import { ServiceAddresses } from "./service-addresses.ts";

/** The interval at which the network, the route and the rules are verified. */
const CHECK_MS = 10_000;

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
  const { networkTool = runNetworkTool } = options;
  // Only a new resolver reads resolv.conf again, which DHCP or a VPN may have changed.
  const readNameServers = (): readonly string[] =>
    options.nameServers?.() ?? new Resolver().getServers();
  let nameServers = readNameServers();
  const subnet = deps.config().docker;
  const dns = new ContainerDns({
    subnet,
    nameServers: () => nameServers,
    serviceAt: (address) => identifyCaller(deps, address),
    addressOf: (service) => addresses.resolve(service),
    isCurrent: (service) => addresses.isCurrent(service),
    containerAt: (address) => containers.containerAt(address),
  });
  // The DNS port opens first, so that a second agent on the host fails before it changes the first agent's rules.
  await cleanup.open(
    () => listenForDns(`${subnet.gateway}:${DNS_PORT}`, "--docker", dns).catch(explainBindFailure),
    (open) => open.stop(),
  );
  const network = new HostNetwork(subnet, networkTool);
  cleanup.defer(() => network.remove());
  await network.ensure();
  const addresses: ServiceAddresses = new ServiceAddresses({
    subnet,
    clock,
    log,
    network,
    plane: host.proxy.plane,
    // Closed ports are not reported as faults, because an address outlives the containers that called it.
    servicePorts: new ServicePortManager(
      host.proxy.plane,
      clock,
      log,
      host.config.keepTcpPortsOpen,
    ),
    file: openAddressFile(cache, subnet.cidr, log),
    localPortsOf: (service) => containers.portsOf(service),
    accept: (socket, called, refused) => void serveCall(deps, socket, called, refused),
  });
  cleanup.defer(() => addresses.stop());
  await addresses.review();

  // The checks are independent, so that the rules are restored even while Docker hangs.
  const networkProblem = keepChecking(deps, cleanup, () => engine.ensureNetwork(subnet));
  const rulesProblem = keepChecking(deps, cleanup, async () => {
    nameServers = readNameServers();
    await network.ensure();
    await addresses.review();
  });
  return () => rulesProblem() ?? networkProblem() ?? addresses.problem;
}

/** Repeats a check, one run at a time. @returns a function that returns the failure of the last run */
function keepChecking(
  { clock, log }: BridgeDependencies,
  cleanup: CleanupStack,
  check: () => Promise<void>,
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
  cleanup.defer(repeatTogether(clock, CHECK_MS, () => void run()));
  cleanup.defer(() => {
    isClosed = true;
  });
  return () => problem;
}

async function identifyCaller(
  { clock, containers, containersRead }: BridgeDependencies,
  address: string,
): Promise<ServiceKey | undefined> {
  const calledAtMs = clock.wallMs();
  await containersRead;
  return containers.serviceAt(address, calledAtMs);
}

/** Hands a connection to the proxy of the calling container's service, which gives the call its identity. */
async function serveCall(
  deps: BridgeDependencies,
  socket: Socket,
  called: string,
  refused: (why: string) => void,
): Promise<void> {
  const source = socket.remoteAddress ?? "";
  const service = await identifyCaller(deps, source);
  const proxy =
    service === undefined
      ? `no container with valid Weir labels has the address ${source}`
      : await deps.proxies.open(service).catch(errorMessage);
  if (typeof proxy !== "string") return proxy.serve(socket, called, refused);
  refused(proxy);
  resetSocket(socket);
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
