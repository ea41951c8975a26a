import type { LocalInstance } from "../../client/local-instance.ts";
import { takeServedTraffic } from "../../proxy/telemetry/traffic-reporter.ts";
import { InboundCounter } from "../../telemetry/core/served-counter.ts";
import type { ServiceTraffic } from "../../telemetry/core/traffic-report.ts";

/** Request counters by server port. The port is the only link between `reportLoad` and a registration. */
export class PortRequestCounters {
  readonly #counters = new Map<number, InboundCounter>();

  /** @param port `undefined` for a unix socket */
  readonly counterAt = (port: number | undefined = 0): InboundCounter => {
    const counter = this.#counters.get(port) ?? new InboundCounter();
    this.#counters.set(port, counter);
    return counter;
  };

  /** Returns the instances' traffic since the last call. If two instances share a port, the first gets its counts. */
  take(instances: readonly LocalInstance[]): ServiceTraffic[] {
    // Match a single instance with a single server even if their ports differ, as with container port mapping.
    const isOnly = instances.length === 1 && this.#counters.size === 1;
    return instances.flatMap((local) => {
      const counters = isOnly
        ? [...this.#counters.values()]
        : local.instance.ports.flatMap(({ port }) => this.#counters.get(port) ?? []);
      return counters.flatMap((counter) => takeServedTraffic(local, counter));
    });
  }

  /** Discards requests counted while no instance was registered. They would otherwise look like a burst. */
  reset(): void {
    for (const counter of this.#counters.values()) {
      counter.take("");
      counter.requests.take();
    }
  }
}
