import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { FAILBACK, whyUnwanted } from "../../core/balancing/unwanted-connections.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import { poolKey } from "./attempt-target.ts";
import type { UpstreamService } from "./upstream-service.ts";

/** Only its duration tells a stream from a request. Requests mostly end within this time; what runs longer is broken off. */
export const REQUEST_GRACE_MS = 5_000;

/**
 * Breaks off the TCP connections and WebSockets to one process of an endpoint at once, and the requests that still run after
 * `graceMs`. Later requests use new connections. @param key from `poolKey`
 */
export type CutPool = (key: string, why: string, graceMs: number, sparesPinned?: boolean) => void;

export interface LongConnectionsDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly cutPool: CutPool;
}

/** Ends the connections and streams that would keep their clients at an instance that should no longer serve them. */
export class LongConnections {
  readonly #deps: LongConnectionsDependencies;
  /** Endpoints that were cut, for as long as the reason lasts: sessions may still lead new requests there. */
  readonly #unwanted = new WeakMap<EndpointLoad, string>();
  readonly #cancels = new Set<() => void>();

  constructor(deps: LongConnectionsDependencies) {
    this.#deps = deps;
  }

  /** Call it after the service's endpoints were updated. Earlier processes of these instances are cut as well. */
  evicted(service: UpstreamService, ids: readonly string[]): void {
    if (ids.length === 0) return;
    for (const load of service.retired) {
      if (!ids.includes(load.endpoint.id)) continue;
      this.#unwanted.delete(load);
      this.#cut(service, load, "an operator evicted the instance");
    }
  }

  /** Call it whenever the service's candidates were chosen anew. */
  review(service: UpstreamService): void {
    const { closeConnectionsOn = [] } = service.settings;
    if (closeConnectionsOn.length === 0 && !service.transport.isStrict) return;
    for (const load of [...service.loads, ...service.retired]) {
      const why = service.transport.refuses(load.endpoint)
        ? "strict mode allows no plaintext"
        : whyUnwanted(load, service, closeConnectionsOn);
      if (why === "") this.#unwanted.delete(load);
      else this.#cut(service, load, why);
    }
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
    this.#cancels.clear();
  }

  #cut(service: UpstreamService, load: EndpointLoad, why: string): void {
    const former = this.#unwanted.get(load);
    this.#unwanted.set(load, why);
    // A failback has left the connections of upstreams that select this instance.
    if (former !== undefined && (former !== FAILBACK || why === FAILBACK)) return;
    if (load.inFlight === 0) return;
    const { clock, log, cutPool } = this.#deps;
    const { id, registrationId } = load.endpoint;
    const fields = { service: service.key, instance: id, open: load.inFlight, reason: why };
    log.info(fields, "closing the connections and streams to an instance");
    load.cutAtMs = clock.nowMs();
    if (why !== FAILBACK) load.pinnedCutAtMs = load.cutAtMs;
    cutPool(poolKey(service.key, id, registrationId), why, REQUEST_GRACE_MS, why === FAILBACK);
    const calls = [...(load.calls ?? [])];
    if (calls.length === 0) return;
    const cancel = clock.after(REQUEST_GRACE_MS, () => {
      this.#cancels.delete(cancel);
      for (const breakOff of calls) if (load.calls?.has(breakOff)) breakOff(why);
    });
    this.#cancels.add(cancel);
  }
}
