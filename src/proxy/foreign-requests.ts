import type { InFlightRequestSource } from "../client/endpoint-watch.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import { targetsReplacing } from "../shared/core/regions.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { type DrainSituation, drainSituation, ForeignDrain } from "./core/foreign-drain.ts";
import type { ServiceEntry, ServiceTable } from "./upstream/service-table.ts";

/**
 * An instance that is removed or in maintenance is no last resort, and may be stopped at any time. Its drain may have been
 * merged into the update that removed it.
 */
const REMOVED: DrainSituation = { isLast: false, canBeSafe: true };

interface Target {
  readonly entry: ServiceEntry;
  readonly skipsTcp: boolean;
}

export interface ForeignRequestsDependencies {
  readonly clock: Clock;
  /** Whether this process registered the endpoint. Another process can use the same instance id. */
  readonly isOwn: (endpoint: Endpoint) => boolean;
  /** Sends the endpoint's current number of requests in flight to the control plane. */
  readonly report: (service: ServiceKey, endpoint: Endpoint) => void;
}

/** Adds the requests from other regions to the drains of this process's instances. */
export class ForeignRequests implements InFlightRequestSource {
  readonly #table: ServiceTable;
  readonly #deps: ForeignRequestsDependencies;
  readonly #admissions = new Map<ServiceKey, Set<ForeignAdmission>>();

  constructor(table: ServiceTable, deps: ForeignRequestsDependencies) {
    this.#table = table;
    this.#deps = deps;
  }

  /** Follows an instance that is not registered yet. @returns `undefined` if its service is not watched */
  open(service: ServiceKey, instanceId: string): ForeignAdmission | undefined {
    const entry = this.#table.entry(service);
    if (entry === undefined) return undefined;
    const all = this.#admissions.get(service) ?? new Set();
    const unfollow = this.#followWithTargets(entry, (targets) => admission.serviceChanged(targets));
    const admission: ForeignAdmission = new ForeignAdmission(entry, instanceId, this.#deps, () => {
      unfollow();
      if (all.delete(admission) && all.size === 0) this.#admissions.delete(service);
    });
    this.#admissions.set(service, all.add(admission));
    return admission;
  }

  inFlightOf(service: ServiceKey, { id, registrationId }: Endpoint): number {
    let count = 0;
    for (const one of this.#admissions.get(service) ?? [])
      if (one.endpoint?.id === id && one.endpoint.registrationId === registrationId)
        count += one.inFlight;
    return count;
  }

  retiredOf(service: ServiceKey): Endpoint[] {
    return [...(this.#admissions.get(service) ?? [])].flatMap((one) => one.retired ?? []);
  }

  /** Calls `listener` after each change of the service or of a failover target. @returns a function that unsubscribes */
  #followWithTargets(
    entry: ServiceEntry,
    listener: (targets: readonly Target[]) => void,
  ): () => void {
    let stops: (() => void)[] = [];
    const unfollow = this.#table.follow(entry, () => {
      for (const stop of stops) stop();
      const linked = this.#table.failovers?.groupsOf(entry) ?? [];
      const targets = linked.flatMap(({ service, skipsTcp }) => {
        const target = this.#table.entry(service.key);
        return target === undefined ? [] : { entry: target, skipsTcp };
      });
      stops = targets.map((target) => this.#table.follow(target.entry, () => listener(targets)));
      listener(targets);
    });
    return () => {
      for (const stop of [unfollow, ...stops]) stop();
    };
  }
}

/** Runs the `ForeignDrain` of one instance's inbound ports. */
export class ForeignAdmission {
  /** The instance as it was last listed; `undefined` until then. */
  endpoint: Endpoint | undefined;
  readonly #drain = new ForeignDrain();
  readonly #entry: ServiceEntry;
  readonly #instanceId: string;
  readonly #deps: ForeignRequestsDependencies;
  readonly #release: () => void;
  #isListed = false;
  #holdsDrain = false;
  #cancelTimer: (() => void) | undefined;

  constructor(
    entry: ServiceEntry,
    instanceId: string,
    deps: ForeignRequestsDependencies,
    release: () => void,
  ) {
    this.#entry = entry;
    this.#instanceId = instanceId;
    this.#deps = deps;
    this.#release = release;
  }

  get inFlight(): number {
    return this.#drain.inFlight(this.#deps.clock.nowMs());
  }

  /** The endpoint, if it was removed while it had requests in flight. */
  get retired(): Endpoint | undefined {
    return this.#holdsDrain && !this.#isListed ? this.endpoint : undefined;
  }

  readonly countConnection = (): (() => void) => {
    this.#drain.connections += 1;
    this.#review();
    return () => {
      this.#drain.connections -= 1;
      this.#review();
    };
  };

  /** See `ForeignDrain.admit`. */
  admit(): boolean {
    const isAdmitted = this.#drain.admit(this.#deps.clock.nowMs());
    this.#review();
    return isAdmitted;
  }

  ended(): void {
    this.#drain.ended();
    this.#review();
  }

  serviceChanged(targets: readonly Target[]): void {
    const { upstream, set, resources } = this.#entry;
    const { clock, isOwn, report } = this.#deps;
    const former = this.endpoint;
    const listed = upstream.loadOf(this.#instanceId)?.endpoint;
    const isSame = listed?.registrationId === former?.registrationId;
    this.#isListed = listed !== undefined && (isSame || isOwn(listed));
    if (this.#isListed) {
      this.endpoint = listed;
      const ofDrain =
        listed?.state === "draining"
          ? drainSituation(set.endpoints(), replacementsOf(listed, targets))
          : undefined;
      const situation = listed?.isInMaintenance ? REMOVED : ofDrain;
      const isExported = resources?.some(({ kind }) => kind === "Export") === true;
      this.#drain.observe(situation && { ...situation, isExported }, clock.nowMs());
      if (former !== undefined && !isSame && this.#holdsDrain) report(this.#entry.key, former);
    } else if (former !== undefined && (listed === undefined || former.state === "draining")) {
      // An agent that was superseded without a drain keeps serving, because it may share its port with its successor.
      this.#drain.observe(REMOVED, clock.nowMs());
    }
    this.#review();
  }

  /** Call when the ports and their connections have closed. */
  close(): void {
    this.#release();
    this.#cancelTimer?.();
    this.#drain.observe(undefined, this.#deps.clock.nowMs());
    this.#review();
  }

  #review(): void {
    const { clock, report } = this.#deps;
    const nowMs = clock.nowMs();
    const holdsDrain = this.#drain.inFlight(nowMs) > 0;
    const waitMs = this.#drain.waitsUntilMs - nowMs;
    if (waitMs > 0)
      this.#cancelTimer ??= clock.after(Math.ceil(waitMs), () => {
        this.#cancelTimer = undefined;
        this.#review();
      });
    if (holdsDrain === this.#holdsDrain) return;
    this.#holdsDrain = holdsDrain;
    if (this.endpoint !== undefined) report(this.#entry.key, this.endpoint);
  }
}

function replacementsOf(instance: Endpoint, targets: readonly Target[]): (readonly Endpoint[])[] {
  return targetsReplacing(instance, targets).map(({ entry }) => entry.set.endpoints());
}
