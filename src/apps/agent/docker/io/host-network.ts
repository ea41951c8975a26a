import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { SerialQueue } from "../../../../shared/timing/serial-queue.ts";
import { runNetworkProgram } from "../../runtime/io/network-program.ts";
import { RULES_CHECK_PORT } from "../../upstreams/core/capture-rules.ts";
import { bridgeRules, type Redirect, RULES_TABLE } from "../core/bridge-rules.ts";
import { FirewallEvidence } from "../core/firewall-evidence.ts";
import { BRIDGE_NAME, type BridgeSubnet } from "../core/subnet.ts";

/** Runs a network tool. @returns its output @throws MeshError if the tool fails */
export type NetworkTool = (
  program: "ip" | "nft",
  args: readonly string[],
  input?: string,
) => Promise<string>;

/** An arbitrary number that other software is unlikely to use. */
const ROUTING_TABLE = "15053";

const CHECK_TIMEOUT_MS = 1_000;

export const runNetworkTool: NetworkTool = (program, args, input) =>
  runNetworkProgram(
    program,
    args,
    input,
    (why) =>
      `--docker cannot set its network rules (${why}). It needs the programs nft and ip, root with NET_ADMIN, and the host's network`,
  );

/** Lists the host's ends of the containers' interfaces. Unlike /sys, this file follows the reader's network namespace. */
export function containerInterfaces(): string[] {
  return readFileSync("/proc/self/net/dev", "utf8").match(/(?<=^ *)veth\w+(?=:)/gm) ?? [];
}

/** The route and the nftables rules that lead the containers' calls to the agent. */
export class HostNetwork {
  readonly #subnet: BridgeSubnet;
  readonly #run: NetworkTool;
  readonly #work = new SerialQueue();
  #wanted: string;
  #installed = "";
  readonly #redirects = new Map<string, readonly Redirect[]>();
  readonly #firewall = new FirewallEvidence();

  constructor(subnet: BridgeSubnet, run: NetworkTool) {
    this.#subnet = subnet;
    this.#run = run;
    this.#wanted = bridgeRules(subnet, []);
  }

  /** Installs the route and the rules, or restores them after a firewall reload or a new bridge. @throws MeshError */
  ensure(): Promise<void> {
    return this.#work.run(async () => {
      if (this.#installed === "" || !(await isInForce(this.#subnet))) {
        await this.#route("replace");
        this.#installed = "";
        await this.#containerRoute("replace");
        await this.#containerRule("del").catch(() => undefined);
        await this.#containerRule("add");
      }
      await this.#install();
    });
  }

  /** @throws MeshError while a firewall drops the containers' calls */
  async checkFirewall(): Promise<void> {
    const counters = await this.#work
      .run(() => this.#run("nft", ["reset", "counters", "table", "inet", RULES_TABLE]))
      .catch(() => "");
    if (this.#firewall.isDropping(counters))
      throw new MeshError(
        "UNREACHABLE",
        `the host's firewall drops the containers' calls to the agent; allow input from ${BRIDGE_NAME}, for example with: ufw allow in on ${BRIDGE_NAME}`,
      );
  }

  /** Replaces one kind of redirects atomically. Open connections keep their destination. @throws MeshError */
  redirect(kind: "services" | "containers", redirects: readonly Redirect[]): Promise<void> {
    this.#wanted = bridgeRules(
      this.#subnet,
      [...this.#redirects.set(kind, redirects).values()].flat(),
    );
    return this.#work.run(() => this.#install());
  }

  /** Removes the route and the rules, either of which may already be gone. */
  async remove(): Promise<void> {
    await this.#work.run(() =>
      Promise.allSettled([
        this.#route("del"),
        this.#containerRoute("del"),
        this.#containerRule("del"),
        this.#run("nft", ["delete", "table", "inet", RULES_TABLE]),
      ]),
    );
  }

  async #install(): Promise<void> {
    const script = this.#wanted;
    if (script !== this.#installed) await this.#run("nft", ["--file", "-"], script);
    this.#installed = script;
  }

  /** With a local route, the host answers ARP requests for the service addresses, and the agent can bind them. */
  #route(
    verb: "replace" | "del",
    range = this.#subnet.serviceRange,
    table = "local",
  ): Promise<string> {
    return this.#run("ip", ["route", verb, "local", range, "dev", BRIDGE_NAME, "table", table]);
  }

  /** Makes the host answer ARP requests for a replaced container's address too. The rule limits the route to the containers' packets. */
  #containerRoute(verb: "replace" | "del"): Promise<string> {
    return this.#route(verb, this.#subnet.containerRange, ROUTING_TABLE);
  }

  /** systemd-networkd deletes the rules of other programs unless their protocol is `kernel`. */
  #containerRule(verb: "add" | "del"): Promise<string> {
    return this.#run("ip", [
      "rule",
      verb,
      "iif",
      BRIDGE_NAME,
      "lookup",
      ROUTING_TABLE,
      "protocol",
      "kernel",
    ]);
  }
}

/** Checks without starting a process: the connection's source address needs the route, and its destination needs the rules. */
function isInForce({ gateway, serviceRange }: BridgeSubnet): Promise<boolean> {
  const [localAddress = ""] = serviceRange.split("/");
  const socket = connect({
    host: gateway,
    port: RULES_CHECK_PORT,
    localAddress,
    timeout: CHECK_TIMEOUT_MS,
  });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    for (const event of ["error", "timeout"]) socket.on(event, () => resolve(false));
  }).finally(() => socket.destroy());
}
