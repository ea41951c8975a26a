import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type SimulatedMachine, SimulatedNetwork } from "../cluster/network.ts";
import type { Stage } from "../harness/stage.ts";

const run = promisify(execFile);

const NODE_MODULES = fileURLToPath(new URL("../../../node_modules", import.meta.url));

const HOSTS = 3;

/** The last octet of the first container's address. Lower values belong to the hosts. */
const FIRST_ADDRESS = 20;

/** The uid and gid of `nobody`. */
export const NOBODY_UID = 65_534;

/** A network namespace on a host's bridge. Commands in it run unprivileged, with `name` as their host name. */
export interface SimulatedContainer {
  readonly name: string;
  readonly ip: string;
  readonly host: number;
  /** Returns a command prefix that runs a command in the container, with only the given capabilities. */
  within(capabilities?: readonly string[]): string[];
}

/** Containers on three simulated hosts. Each container has its own address, so all can use port 8080. */
export class SimulatedContainers {
  readonly #network: SimulatedNetwork;
  readonly #folder: string;
  readonly #variables: readonly string[];
  readonly #namespaces: string[] = [];

  /** @param variables the complete environment of commands in the containers */
  constructor(stage: Stage, variables: readonly string[]) {
    this.#network = SimulatedNetwork.create(stage, HOSTS);
    this.#folder = stage.directory;
    this.#variables = variables;
    const remove = (): undefined => {
      for (const name of this.#namespaces.splice(0)) spawnSync("ip", ["netns", "del", name]);
    };
    stage.onClose(remove);
    process.once("exit", remove);
    this.publish([]);
  }

  /** The address of the machine that runs the test. */
  get ip(): string {
    return this.#network.ip;
  }

  async bridgeHosts(): Promise<void> {
    for (const host of this.#network.machines)
      await ip(host.name, [
        "link add br0 up type bridge",
        "link set eth0 master br0",
        "addr flush dev eth0",
        `addr add ${host.ip}/24 dev br0`,
      ]);
  }

  /** Makes names resolve to real addresses in all containers, as the DNS of Compose does. */
  publish(names: readonly { readonly name: string; readonly ip: string }[]): void {
    const lines = [{ name: "localhost", ip: "127.0.0.1" }, ...names];
    writeFileSync(
      join(this.#folder, "hosts"),
      lines.map((one) => `${one.ip} ${one.name}\n`).join(""),
    );
  }

  /** @param place selects the host, modulo the number of hosts */
  async create(name: string, place: number): Promise<SimulatedContainer> {
    const host = place % HOSTS;
    const { name: machine } = this.#network.machines[host] as SimulatedMachine;
    const number = FIRST_ADDRESS + this.#namespaces.length;
    const namespace = `${machine}c${number}`;
    const address = this.ip.replace(/\d+$/, String(number));
    this.#namespaces.push(namespace);
    await ip(machine, [
      `netns add ${namespace}`,
      `link add c${number} type veth peer name eth0 netns ${namespace}`,
      `link set c${number} master br0 up`,
    ]);
    await ip(namespace, [`addr add ${address}/24 dev eth0`, "link set eth0 up", "link set lo up"]);
    const within = (capabilities: readonly string[] = []) =>
      this.#within(namespace, name, capabilities);
    return { name, ip: address, host, within };
  }

  #within(namespace: string, name: string, capabilities: readonly string[]): string[] {
    const kept = ["-all", ...capabilities.map((one) => `+${one}`)].join();
    const prepare = [
      `hostname ${name}`,
      "mount -t tmpfs tmpfs /dev/shm",
      "mount --bind hosts /etc/hosts",
      'mount --bind "$0" node_modules',
      'exec "$@"',
    ];
    return [
      ...["ip", "netns", "exec", namespace, "unshare", "--uts", "--ipc"],
      ...["env", "--chdir", this.#folder],
      ...["sh", "-c", prepare.join(" && "), NODE_MODULES],
      ...["setpriv", `--reuid=${NOBODY_UID}`, `--regid=${NOBODY_UID}`, "--clear-groups"],
      ...[`--inh-caps=${kept}`, `--ambient-caps=${kept}`, `--bounding-set=${kept}`],
      ...["env", "-i", ...this.#variables],
    ];
  }
}

async function ip(namespace: string, commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    const words = command.split(" ");
    await run("ip", words[0] === "netns" ? words : ["-n", namespace, ...words]);
  }
}

/** Runs a command in a container to its end. @returns all its output, whatever its exit code */
export async function runInContainer(
  container: SimulatedContainer,
  command: readonly string[],
): Promise<string> {
  const [program = "", ...args] = [...container.within(), ...command];
  const { stdout, stderr } = await run(program, args).catch(
    (error: { stdout: string; stderr: string }) => error,
  );
  return stdout + stderr;
}
