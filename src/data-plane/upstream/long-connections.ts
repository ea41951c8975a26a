import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { FAILBACK, whyUnwanted } from "../../core/balancing/unwanted-connections.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import { poolKey } from "./attempt-target.ts";
import type { UpstreamService } from "./upstream-service.ts";

/** Only its duration tells a stream from a request. Requests mostly end within this time; what runs longer is broken off. */
export const REQUEST_GRACE_MS = 5_000;

/** By then, the default health check has noticed a stopped application behind its agent. */
const FAILBACK_PROOF_MS = 10_000;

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
  readonly #postponed = new WeakSet<UpstreamService>();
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
      else if (why !== FAILBACK || !this.#postponesFailback(service)) this.#cut(service, load, why);
    }
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
    this.#cancels.clear();
  }

  /** Waits for the health check while the only sign of a master's return is that its agent accepts connections. */
  #postponesFailback(service: UpstreamService): boolean {
    const { clock } = this.#deps;
    const sinceMs = service.candidates.reduce(
      (latest, load) => Math.max(latest, load.unprovenSinceMs),
      Number.NEGATIVE_INFINITY,
    );
    const waitMs = sinceMs + FAILBACK_PROOF_MS - clock.nowMs();
    if (waitMs <= 0) return false;
    if (this.#postponed.has(service)) return true;
    this.#postponed.add(service);
    const cancel = clock.after(waitMs, () => {
      this.#cancels.delete(cancel);
      this.#postponed.delete(service);
      this.review(service);
    });
    this.#cancels.add(cancel);
    return true;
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
