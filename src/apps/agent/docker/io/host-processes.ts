import { readFileSync } from "node:fs";
import { addressesOf, type Container } from "../core/container.ts";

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
