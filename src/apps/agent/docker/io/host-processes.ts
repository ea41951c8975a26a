import { readFileSync } from "node:fs";
import { addressesOf, type Container } from "../core/container.ts";

/** A socket's local address, port and state, in hexadecimal. Addresses are in the byte order of the host. Source: proc_net(5). */
const SOCKET_ROW = /^ *\d+: (\w+):(\w+) \S+ (\w+)/gm;
const LOOPBACK = /7F$|^0{24}01000000$/;
const STATE = { listening: "0A", unconnected: "07" };

/** No caller knows a port that the kernel has chosen. */
const FIRST_EPHEMERAL_PORT = 32_768;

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

  /** Returns the host's ends of the containers' interfaces. Docker creates one with a random name at each start. */
  interfaces(): string[] {
    return this.#read("self/net/dev").match(/\bveth\w+(?=:)/g) ?? [];
  }

  /** Returns the ports on which other containers could call the container, such as `80` and `8125/udp`. */
  openPorts(container: Container): string[] {
    const portsIn = (table: string, state: string): number[] =>
      [table, `${table}6`]
        .flatMap((name) => [...this.#read(`${container.pid}/net/${name}`).matchAll(SOCKET_ROW)])
        .filter(([, address = "", , found]) => found === state && !LOOPBACK.test(address))
        .map(([, , port = ""]) => Number.parseInt(port, 16))
        .filter((port) => port < FIRST_EPHEMERAL_PORT);
    if (!this.isVisible(container)) return [];
    const udp = portsIn("udp", STATE.unconnected).map((port) => `${port}/udp`);
    return [...new Set([...portsIn("tcp", STATE.listening).map(String), ...udp])];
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
