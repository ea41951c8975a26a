import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { addressesOf, type Container } from "../core/container.ts";
import { FIRST_EPHEMERAL_PORT, NO_OPEN_PORTS, type OpenPorts } from "../core/open-ports.ts";

/** A socket's local address, port and state, in hexadecimal. Addresses are in the byte order of the host. Source: proc_net(5). */
const SOCKET_ROW = /^ *\d+: (\w+):(\w+) \S+ (\w+)/gm;
const LOOPBACK = /7F$|^0{24}01000000$/;
const STATE = { listening: "0A", unconnected: "07" };

/** What the kernel tells about containers without Docker. Their processes are visible only in the host's PID namespace. */
export class HostProcesses {
  readonly #root: string;

  constructor(root = "/proc") {
    this.#root = root;
  }

  /** Whether the container's first process is visible. The control group rules out a reused process id. */
  isVisible({ id, pid }: Container): boolean {
    return pid > 0 && this.#read(`${pid}/cgroup`).includes(id);
  }

  /** Whether the same process still runs with the same addresses. */
  hasAddresses(container: Container): boolean {
    const { pid } = container;
    const routes = this.#read(`${pid}/net/fib_trie`).replace(/\s+/g, " ");
    return (
      addressesOf(container).every((address) => routes.includes(` ${address} /32 host LOCAL`)) &&
      this.isVisible(container)
    );
  }

  /** Returns the id of the container in which this process runs. Docker mounts the host name from a folder with that id. */
  ownContainerId(): string | undefined {
    return /\/([0-9a-f]{64})\/hostname \/etc\/hostname /.exec(this.#read("self/mountinfo"))?.[1];
  }

  /** Returns the host's ends of the containers' interfaces. Docker creates one with a random name at each start. */
  interfaces(): string[] {
    return this.#read("self/net/dev").match(/\bveth\w+(?=:)/g) ?? [];
  }

  /** Returns the ports on which other containers could call the container, in ascending order. */
  async openPorts(container: Container): Promise<OpenPorts> {
    const read = (table: string): Promise<string> =>
      readFile(`${this.#root}/${container.pid}/net/${table}`, "latin1").catch(() => "");
    const portsIn = async (table: string, state: string): Promise<number[]> => {
      const ports = [...`${await read(table)}${await read(`${table}6`)}`.matchAll(SOCKET_ROW)]
        .filter(([, address = "", , found]) => found === state && !LOOPBACK.test(address))
        .map(([, , port = ""]) => Number.parseInt(port, 16));
      return [...new Set(ports)].sort((a, b) => a - b);
    };
    if (!this.isVisible(container)) return NO_OPEN_PORTS;
    const tcp = await portsIn("tcp", STATE.listening);
    // The sockets of UDP clients look like those of servers.
    const udp = (await portsIn("udp", STATE.unconnected)).filter(
      (port) => port < FIRST_EPHEMERAL_PORT,
    );
    return { tcp, udp };
  }

  /** @returns whether the signal was sent */
  signal(container: Container, signal: number): boolean {
    try {
      return this.isVisible(container) && process.kill(container.pid, signal);
    } catch {
      return false;
    }
  }

  #read(path: string): string {
    try {
      return readFileSync(`${this.#root}/${path}`, "latin1");
    } catch {
      return "";
    }
  }
}
