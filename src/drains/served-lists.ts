import type { Blocker, RegistryProtocol } from "../discovery/core/drain-state/blocker.ts";
import type { ServiceView } from "../discovery/core/service-view.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { DrainCondition } from "./drain-condition.ts";

/** Shorter than the 10 s after which Docker kills a container and the library gives up, so the application still gets its stop signal. */
const DNS_WAIT_MS = 9_000;

/** A drain mentions a list for this long, because connection pools and some caches outlast it. */
const MENTIONED_FOR_MS = 3_600_000;

/** A service counts as called through DNS for this long, so that warnings end soon after a single `dig`. */
const RECENT_MS = 600_000;

interface Lookup {
  readonly version: number;
  atMs: number;
}

interface Reads {
  /** The requests that are waiting for the next list. */
  openCount: number;
  endedAtMs: number;
}

/** Records the lists that clients have received without confirming them, so that a drain counts those clients as callers. */
export class ServedLists implements DrainCondition {
  readonly #clock: Clock;
  readonly #replicaId: string;
  /** The last DNS lookup of each recent version, oldest first. */
  readonly #lookups = new WeakMap<ServiceView, Lookup[]>();
  readonly #reads = new WeakMap<ServiceView, Map<RegistryProtocol, Reads>>();
  readonly #readsOfNamespace = new Map<string, Map<RegistryProtocol, Reads>>();

  constructor(clock: Clock, replicaId: string) {
    this.#clock = clock;
    this.#replicaId = replicaId;
  }

  /** Records a DNS answer. */
  answered(view: ServiceView): void {
    const atMs = this.#clock.nowMs();
    const lookups = this.#lookups.get(view) ?? [];
    const last = lookups.at(-1);
    if (last?.version === view.version) last.atMs = atMs;
    else
      this.#lookups.set(view, [
        ...lookups.filter((one) => atMs - one.atMs < DNS_WAIT_MS),
        { version: view.version, atMs },
      ]);
  }

  /**
   * Records a client of another registry's API that reads a service, or all services of a namespace.
   * @returns a function to call when the client has its response
   */
  reading(protocol: RegistryProtocol, what: ServiceView | string): () => void {
    const byProtocol =
      (typeof what === "string" ? this.#readsOfNamespace.get(what) : this.#reads.get(what)) ??
      new Map<RegistryProtocol, Reads>();
    if (typeof what === "string") this.#readsOfNamespace.set(what, byProtocol);
    else this.#reads.set(what, byProtocol);
    const reads = byProtocol.get(protocol) ?? { openCount: 0, endedAtMs: 0 };
    byProtocol.set(protocol, reads);
    reads.openCount += 1;
    return () => {
      reads.openCount -= 1;
      reads.endedAtMs = this.#clock.nowMs();
    };
  }

  /** Whether DNS clients use the service. */
  isRecent(view: ServiceView): boolean {
    const last = this.#lookups.get(view)?.at(-1);
    return last !== undefined && this.#clock.nowMs() - last.atMs < RECENT_MS;
  }

  localBlockers(view: ServiceView, outSince: number, isReplaced: boolean): Blocker[] {
    return [...this.#ofDns(view, outSince, isReplaced), ...this.#ofRegistries(view)];
  }

  #ofDns(view: ServiceView, outSince: number, isReplaced: boolean): Blocker[] {
    const lookups = this.#lookups.get(view) ?? [];
    const ageOf = (lookup: Lookup | undefined): number =>
      this.#clock.nowMs() - (lookup?.atMs ?? Number.NEGATIVE_INFINITY);
    const id = this.#replicaId;
    const listedAgoMs = ageOf(lookups.findLast(({ version }) => version < outSince));
    const agoMs = ageOf(lookups.at(-1));
    // A last instance that is stopping does not wait for this cause, because that would only prolong the outage.
    if (!isReplaced && agoMs < DNS_WAIT_MS) return [{ id, cause: "dns-without-replacement" }];
    if (listedAgoMs < DNS_WAIT_MS)
      return [{ id, cause: "dns-answers", agoMs: listedAgoMs, waitMs: DNS_WAIT_MS }];
    return agoMs < MENTIONED_FOR_MS ? [{ id, cause: "dns-unverified", agoMs }] : [];
  }

  #ofRegistries(view: ServiceView): Blocker[] {
    const all = [this.#reads.get(view), this.#readsOfNamespace.get(view.namespace)];
    return all
      .flatMap((byProtocol) => [...(byProtocol ?? [])])
      .flatMap(([protocol, { openCount, endedAtMs }]): Blocker[] => {
        const agoMs = openCount > 0 ? 0 : this.#clock.nowMs() - endedAtMs;
        const blocker = { id: this.#replicaId, cause: "list-unverified", protocol, agoMs } as const;
        return agoMs < MENTIONED_FOR_MS ? [blocker] : [];
      });
  }
}
