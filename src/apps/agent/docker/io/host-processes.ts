import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { BoundedMap } from "../../../../shared/core/bounded-map.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { systemClock } from "../../../../shared/timing/system-clock.ts";
import { addressesOf, type Container } from "../core/container.ts";
import { FIRST_EPHEMERAL_PORT, NO_OPEN_PORTS, type OpenPorts } from "../core/open-ports.ts";

/** A socket's local address, port and state, in hexadecimal. Addresses are in the byte order of the host. Source: proc_net(5). */
const SOCKET_ROW = /^ *\d+: (\w+):(\w+) \S+ (\w+)/gm;
const LOOPBACK = /7F$|^0{24}01000000$/;
const STATE = { listening: "0A", unconnected: "07" };

/** The number of listeners does not show that one has replaced another, so the tables are read at least this often. */
const LISTENERS_VALID_MS = 5_000;

/** The number of containers whose listeners are cached. It exceeds what a host runs, so only ended containers drop out. */
const MAX_CACHED_CONTAINERS = 2_000;

interface LocalSocket {
  readonly address: string;
  readonly port: number;
}

/** What the kernel tells about containers without Docker. Their processes are visible only in the host's PID namespace. */
export class HostProcesses {
  readonly #root: string;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #lastListeners = new BoundedMap<
    string,
    { readonly sockets: readonly LocalSocket[]; readonly validUntilMs: number }
  >(MAX_CACHED_CONTAINERS);

  constructor(root = "/proc", clock: Pick<Clock, "nowMs"> = systemClock) {
    this.#root = root;
    this.#clock = clock;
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
    if (!this.isVisible(container)) return NO_OPEN_PORTS;
    const tcp = portsOf(await this.#listeners(container));
    // The sockets of UDP clients look like those of servers.
    const udp = portsOf(await this.#sockets(container, "udp", STATE.unconnected)).filter(
      (port) => port < FIRST_EPHEMERAL_PORT,
    );
    return { tcp, udp };
  }

  /** Reading the TCP tables takes milliseconds, because the kernel visits a slot for each possible connection of the host. */
  async #listeners(container: Container): Promise<readonly LocalSocket[]> {
    const key = `${container.id}/${container.pid}`;
    const known = this.#lastListeners.get(key);
    const nowMs = this.#clock.nowMs();
    if (
      known &&
      nowMs < known.validUntilMs &&
      known.sockets.length === this.#countNotEstablished(container)
    )
      return known.sockets;
    const sockets = await this.#sockets(container, "tcp", STATE.listening);
    this.#lastListeners.set(key, { sockets, validUntilMs: nowMs + LISTENERS_VALID_MS });
    return sockets;
  }

  /** Counts the TCP sockets that listen, or are just connecting or closing; `NaN` if the counters are missing. */
  #countNotEstablished({ pid }: Container): number {
    const counters = `${this.#read(`${pid}/net/sockstat`)}${this.#read(`${pid}/net/sockstat6`)}`;
    const inUse = Array.from(counters.matchAll(/^TCP6?: inuse (\d+)/gm), ([, n]) => Number(n));
    const [names = [], values = []] = (this.#read(`${pid}/net/snmp`).match(/^Tcp: .*/gm) ?? []).map(
      (line) => line.split(" "),
    );
    return inUse.reduce((sum, n) => sum + n, 0) - Number(values[names.indexOf("CurrEstab")]);
  }

  async #sockets({ pid }: Container, table: string, state: string): Promise<LocalSocket[]> {
    const read = (name: string): Promise<string> =>
      readFile(`${this.#root}/${pid}/net/${name}`, "latin1").catch(() => "");
    return [...`${await read(table)}${await read(`${table}6`)}`.matchAll(SOCKET_ROW)]
      .filter(([, , , found]) => found === state)
      .map(([, address = "", port = ""]) => ({ address, port: Number.parseInt(port, 16) }));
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

function portsOf(sockets: readonly LocalSocket[]): number[] {
  const ports = sockets.filter(({ address }) => !LOOPBACK.test(address)).map(({ port }) => port);
  return [...new Set(ports)].sort((a, b) => a - b);
}
