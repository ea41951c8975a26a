import { addressesOf, type Container } from "./core/container.ts";
import type { HostProcesses } from "./io/host-processes.ts";

/** Finds the containers whose addresses may have passed to other containers while the agent cannot reach Docker. */
export class UnseenChanges {
  readonly #processes: HostProcesses;
  #explained = new Set<string>();
  #checked = "";

  constructor(processes: HostProcesses) {
    this.#processes = processes;
  }

  /** Call whenever Docker has responded while its events arrive. */
  noteInSync(): void {
    this.#explained = new Set(this.#processes.interfaces());
    this.#checked = "";
  }

  /** An address changes hands only together with an interface, so the processes are read only after such a change. */
  findDoubtful(containers: readonly Container[]): Container[] {
    const interfaces = this.#processes.interfaces();
    if (interfaces.join() === this.#checked) return [];
    this.#checked = interfaces.join();
    const hasNewcomer = interfaces.some((name) => !this.#explained.has(name));
    return containers.filter(
      (one) =>
        addressesOf(one).length > 0 &&
        (one.pid > 0 ? !this.#processes.hasAddresses(one) : hasNewcomer),
    );
  }
}
