import { execFile } from "node:child_process";
import { connect } from "node:net";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { SerialQueue } from "../../../../shared/timing/serial-queue.ts";
import { RULES_CHECK_PORT } from "../../upstreams/core/capture-rules.ts";
import { systemProgram } from "../../upstreams/io/capture.ts";
import { bridgeRules, type Redirect, RULES_TABLE } from "../core/bridge-rules.ts";
import { BRIDGE_NAME, type BridgeSubnet } from "../core/subnet.ts";

/** Runs a network tool. @throws MeshError if the tool fails */
export type NetworkTool = (
  program: "ip" | "nft",
  args: readonly string[],
  input?: string,
) => Promise<void>;

const CHECK_TIMEOUT_MS = 1_000;
const TOOL_TIMEOUT_MS = 20_000;

export const runNetworkTool: NetworkTool = (program, args, input) =>
  new Promise((resolve, reject) => {
    const child = execFile(
      systemProgram(program),
      args,
      { timeout: TOOL_TIMEOUT_MS },
      (error, _, stderr) => {
        if (error === null) return resolve();
        const why = stderr.trim().split("\n")[0] || error.message;
        reject(
          new MeshError(
            "INVALID_ARGUMENT",
            `--docker cannot set its network rules (${program}: ${why}). It needs the programs nft and ip, root with NET_ADMIN, and the host's network`,
          ),
        );
      },
    );
    child.stdin?.on("error", () => undefined).end(input);
  });

/** The route and the nftables rules that lead the containers' calls to the agent. */
export class HostNetwork {
  readonly #subnet: BridgeSubnet;
  readonly #run: NetworkTool;
  readonly #work = new SerialQueue();
  #wanted: string;
  #installed = "";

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
      }
      await this.#install();
    });
  }

  /** Replaces all redirects atomically. Open connections keep their destination. @throws MeshError */
  redirect(redirects: readonly Redirect[]): Promise<void> {
    this.#wanted = bridgeRules(this.#subnet, redirects);
    return this.#work.run(() => this.#install());
  }

  /** Removes the route and the rules, either of which may already be gone. */
  async remove(): Promise<void> {
    await this.#work.run(() =>
      Promise.allSettled([
        this.#route("del"),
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
  #route(verb: "replace" | "del"): Promise<void> {
    return this.#run("ip", [
      "route",
      verb,
      "local",
      this.#subnet.serviceRange,
      "dev",
      BRIDGE_NAME,
      "table",
      "local",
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
