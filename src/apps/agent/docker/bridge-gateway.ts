import { MeshError } from "../../../shared/core/mesh-error.ts";
import { listenForDns } from "../../../shared/dns/dns-listener.ts";
import { errorCodeAndMessage } from "../../../shared/network/error-text.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { isProven } from "../closed-ports/io/rule-proof.ts";
import { ContainerDns, type ContainerDnsOptions } from "./container-dns.ts";
import type { NameAnswer } from "./container-names.ts";
import { DNS_PORT } from "./core/bridge-rules.ts";
import type { BridgeSubnet } from "./core/subnet.ts";
import { followNameServers } from "./io/host-name-servers.ts";
import { HostNetwork, type NetworkTool, runNetworkTool } from "./io/host-network.ts";

export interface BridgeOptions {
  /** Default: runs the host's `ip` and `nft`. */
  readonly networkTool?: NetworkTool;
  /** Tests the rules that close the containers' ports. Default: asks the kernel. */
  readonly isProven?: (proofAddress: string) => Promise<boolean>;
  /** Reads the DNS servers for names outside the mesh. Default: the host's servers. */
  readonly nameServers?: () => readonly string[];
}

/**
 * The agent's DNS port and network rules. They need no contact with Docker, whose API opens only after a boot has started
 * all containers. A closed port would stall lookups for 4 s each, because the kernel limits the rate of its ICMP errors.
 */
export class BridgeGateway {
  readonly network: HostNetwork;
  readonly run: NetworkTool;
  readonly isProven: (proofAddress: string) => Promise<boolean>;
  /** `undefined` while the agent does not know the containers. */
  resolve: ContainerDnsOptions["resolve"] | undefined;
  readonly #subnet: BridgeSubnet;
  readonly #cleanup: CleanupStack;
  readonly #readNameServers: () => readonly string[];
  #nameServers: readonly string[] = [];
  #isListening = false;

  constructor(subnet: BridgeSubnet, options: BridgeOptions, cleanup: CleanupStack) {
    this.run = options.networkTool ?? runNetworkTool;
    this.isProven = options.isProven ?? isProven;
    this.network = new HostNetwork(subnet, this.run);
    this.#subnet = subnet;
    this.#cleanup = cleanup;
    this.#readNameServers = options.nameServers ?? followNameServers();
  }

  /** Opens the port and installs the rules, or restores them. @throws MeshError, also if the bridge does not exist yet */
  async ensure(): Promise<void> {
    this.#nameServers = this.#readNameServers();
    // The DNS port opens first, so that a second agent on the host fails before it changes the first agent's rules.
    if (!this.#isListening) await this.#listen();
    await this.network.ensure();
  }

  async #listen(): Promise<void> {
    const dns = new ContainerDns({
      subnet: this.#subnet,
      nameServers: () => this.#nameServers,
      resolve: async (name, source) => this.resolve?.(name, source) ?? leaveToDocker(name),
    });
    const address = `${this.#subnet.gateway}:${DNS_PORT}`;
    await this.#cleanup.open(
      () => listenForDns(address, "--docker", dns).catch(explainBindFailure),
      (open) => open.stop(),
    );
    this.#isListening = true;
    this.#cleanup.defer(() => this.network.remove());
  }
}

/** A short name may belong to the caller's project, and musl asks Docker for it only after NXDOMAIN. */
function leaveToDocker(meshName: string): NameAnswer {
  return meshName.split(".").length === 2 ? [] : "unknown";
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
