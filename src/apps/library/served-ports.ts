import type { LocalInstance } from "../../client/local-instance.ts";
import { ServedCounter } from "../../core/telemetry/served-counter.ts";
import type { ServiceTraffic } from "../../core/telemetry/traffic-report.ts";
import { servedTraffic } from "../../data-plane/telemetry/traffic-reporter.ts";

/** What the servers of this process count, by port: `reportLoad` knows no mesh, and a registration knows no server. */
export class ServedPorts {
  readonly #counters = new Map<number, ServedCounter>();

  /** @param port `undefined` for a unix socket */
  readonly counterAt = (port: number | undefined = 0): ServedCounter => {
    const counter = this.#counters.get(port) ?? new ServedCounter();
    this.#counters.set(port, counter);
    return counter;
  };

  /** What these instances served since the last call. Of two instances on one port the first gets its requests. */
  take(instances: readonly LocalInstance[]): ServiceTraffic[] {
    // Behind a published container port, the registered port is not the server's.
    const isOnly = instances.length === 1 && this.#counters.size === 1;
    return instances.flatMap((local) => {
      const counters = isOnly
        ? [...this.#counters.values()]
        : local.instance.ports.flatMap(({ port }) => this.#counters.get(port) ?? []);
      return counters.flatMap((counter) => servedTraffic(local, counter));
    });
  }

  /** Drops what was counted while no instance was registered: it would look like a burst. */
  reset(): void {
    for (const counter of this.#counters.values()) {
      counter.take("");
      counter.requests.take();
    }
  }
}
