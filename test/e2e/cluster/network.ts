import { spawnSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import type { Stage } from "../harness/stage.ts";

/** The last octet of the first namespace's address on the bridge. */
const FIRST_HOST = 10;

/** The address prefix of test networks, chosen to be unlikely to clash with the machine's own networks. */
const NETWORK = "10.231";

/** The number of subnets to choose from, so that concurrent runs on one machine do not collide. */
const NETWORKS = 250;

/**
 * The `tcp_retries2` value from docs/tasks/nats.md, which closes a dead connection after about 13 s. With the default,
 * NATS servers keep a dead route for up to two minutes, and reject a new route meanwhile.
 */
const TCP_RETRIES = 5;

/** A network namespace that simulates a machine. */
export interface SimulatedMachine {
  readonly name: string;
  readonly ip: string;
  /** A command prefix that runs a command in this namespace. */
  readonly within: readonly string[];
}

/**
 * Simulated machines: network namespaces on one bridge. Traffic between them can be dropped in one or both directions.
 * The test machine can always reach all of them.
 */
export class SimulatedNetwork {
  /** The address of the machine that runs the test. */
  readonly ip: string;
  readonly machines: readonly SimulatedMachine[];
  readonly #bridge: string;
  readonly #links: string[] = [];

  private constructor(prefix: string, network: number, count: number) {
    this.#bridge = `${prefix}b`;
    this.ip = `${NETWORK}.${network}.1`;
    this.machines = Array.from({ length: count }, (_, i) => {
      const name = `${prefix}n${i + 1}`;
      const ip = `${NETWORK}.${network}.${FIRST_HOST + i}`;
      return { name, ip, within: ["ip", "netns", "exec", name] };
    });
  }

  /** @returns why this machine cannot create a test network, or `undefined` if it can */
  static whyNot(): string | undefined {
    const name = prefixOf(process.pid, "t");
    try {
      run(["ip", "netns", "add", name]);
      run([
        "ip",
        "netns",
        "exec",
        name,
        "iptables",
        "-A",
        "INPUT",
        "-s",
        "192.0.2.1",
        "-j",
        "DROP",
      ]);
      return undefined;
    } catch (error) {
      return `network namespaces with iptables need root and the packages iproute2 and iptables: ${(error as Error).message}`;
    } finally {
      spawnSync("ip", ["netns", "del", name]);
    }
  }

  static create(stage: Stage, count: number): SimulatedNetwork {
    const prefix = prefixOf(process.pid, "");
    for (let attempt = 0; ; attempt++) {
      const network = new SimulatedNetwork(
        prefix,
        1 + ((process.pid + attempt * 37) % NETWORKS),
        count,
      );
      stage.onClose(() => network.#remove() as undefined);
      // Also clean up after an interrupted run, which would otherwise leak the namespaces.
      process.once("exit", () => network.#remove());
      try {
        network.#build();
        return network;
      } catch (error) {
        network.#remove();
        if (attempt === 2) throw error;
      }
    }
  }

  /** Silently drops all packets from `from` to `to`. */
  cut(from: SimulatedMachine, to: SimulatedMachine): void {
    run([...to.within, "iptables", "-A", "INPUT", "-s", from.ip, "-j", "DROP"]);
  }

  /**
   * Like `cut`, but for several senders, even if they change addresses.
   * @returns a function that undoes only this block
   */
  block(from: readonly Pick<SimulatedMachine, "ip">[], to: SimulatedMachine): () => void {
    const rule = [
      "INPUT",
      "-s",
      from.flatMap((one) => [one.ip, alternativeIp(one)]).join(),
      "-j",
      "DROP",
    ];
    run([...to.within, "iptables", "-A", ...rule]);
    return () => run([...to.within, "iptables", "-D", ...rule]);
  }

  /** Replaces a machine's address with its alternative address. */
  readdress(machine: SimulatedMachine): void {
    const ip = alternativeIp(machine);
    run([...machine.within, "ip", "addr", "del", `${machine.ip}/24`, "dev", "eth0"]);
    run([...machine.within, "ip", "addr", "add", `${ip}/24`, "dev", "eth0"]);
    Object.assign(machine, { ip });
  }

  /** Removes all cuts and blocks. */
  heal(): void {
    for (const { within } of this.machines) run([...within, "iptables", "-F", "INPUT"]);
  }

  #build(): void {
    const taken = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    if (taken.some(({ address }) => address === this.ip)) throw new Error(`${this.ip} is in use`);
    run(["ip", "link", "add", this.#bridge, "type", "bridge"]);
    run(["ip", "addr", "add", `${this.ip}/24`, "dev", this.#bridge]);
    run(["ip", "link", "set", this.#bridge, "up"]);
    for (const [i, { name, ip, within }] of this.machines.entries()) {
      const link = `${this.#bridge}${i + 1}`;
      this.#links.push(link);
      run(["ip", "netns", "add", name]);
      run(["ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", name]);
      run(["ip", "link", "set", link, "master", this.#bridge, "up"]);
      run([...within, "ip", "addr", "add", `${ip}/24`, "dev", "eth0"]);
      run([...within, "ip", "link", "set", "eth0", "up"]);
      run([...within, "ip", "link", "set", "lo", "up"]);
      run([...within, "sh", "-c", `echo ${TCP_RETRIES} > /proc/sys/net/ipv4/tcp_retries2`]);
    }
  }

  #remove(): void {
    for (const { name } of this.machines) spawnSync("ip", ["netns", "del", name]);
    for (const link of this.#links) spawnSync("ip", ["link", "del", link]);
    spawnSync("ip", ["link", "del", this.#bridge]);
  }
}

function alternativeIp({ ip }: Pick<SimulatedMachine, "ip">): string {
  return ip.replace(/\d+$/, (host) => String(Number(host) ^ 128));
}

/** The prefix is short because interface names are limited to 15 characters. */
function prefixOf(pid: number, more: string): string {
  return `we${pid.toString(36)}${more}`;
}

export function run(command: readonly string[]): void {
  const [program = "", ...args] = command;
  const { status, stderr, error } = spawnSync(program, args, { encoding: "utf8" });
  if (status === 0) return;
  throw new Error(`\`${command.join(" ")}\`: ${error?.message ?? stderr.trim()}`);
}
