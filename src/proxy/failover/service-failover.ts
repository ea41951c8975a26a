import { endpointRank, ORDINARY_RANK } from "../../balancing/core/endpoint-class.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { failoverSubset } from "../../routing/core/failover-subset.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { EndpointBalancer } from "../upstream/endpoint-choice.ts";

/** After this many unreachable instances of one target, a request prefers the next target. */
const ATTEMPTS_PER_TARGET = 3;

/** This agent's view of a service of another region. */
export interface ImportState {
  readonly region: string;
  /** The service's name in its own region. */
  readonly service: ServiceKey;
  /** Whether the region allows this agent's identity to call the service. */
  readonly isAllowed: boolean;
  /** Why the latest connection test reached no instance; otherwise `""`. */
  problem: string;
}

/** The part of `UpstreamService` that the decision needs. That class owns a `ServiceFailover`, so it is not imported. */
interface BalancedService {
  readonly imported: ImportState | undefined;
  readonly loads: Iterable<EndpointLoad>;
  readonly candidates: readonly EndpointLoad[];
  readonly isHolding: boolean;
  readonly stats: { readonly inFlight: number };
  allows(endpoint: Endpoint): boolean;
  choiceOf(subset: LabelSubset | undefined): EndpointBalancer;
  loadOf(id: string): EndpointLoad | undefined;
}

interface LinkedTarget<Service> {
  readonly entry: { readonly upstream: Service; readonly origin: string };
  readonly skipsTcp: boolean;
}

/** The state of one request that decides whether its next attempt leaves the region. */
export interface FailoverQuery<Service> {
  readonly traffic: TrafficKind;
  /** The endpoints that the request could not reach. Endpoints that returned an error are not included. */
  readonly unreached: readonly EndpointLoad[];
  /** Whether the request cannot afford to try the remaining local endpoints. */
  readonly isOverdue: boolean;
  /** A number from 0 to 1. Below `minInstances`, the requests with the lowest numbers fail over. */
  readonly draw: number;
  /** @returns `undefined` if the endpoint lacks the request's port */
  targetOf(service: Service, load: EndpointLoad): AttemptTarget | undefined;
}

/** The instances of another region that receive an attempt. */
export interface ForeignChoice<Service> {
  readonly service: Service;
  readonly subset: LabelSubset | undefined;
}

/** Decides which requests for a local service go to another region. Every protocol uses this decision. */
export class ServiceFailover<Service extends BalancedService> {
  /** In order of preference. */
  targets: readonly LinkedTarget<Service>[] = [];
  minInstances = 1;
  /** The time until which requests wait for the first update of a new target; `undefined` afterwards. */
  awaitedUntilMs: number | undefined;
  /** The targets that have received requests since the last failback. */
  readonly used = new Set<Service>();
  readonly #local: Service;
  #counted = { candidates: [] as readonly EndpointLoad[], count: 0 };

  constructor(local: Service) {
    this.#local = local;
  }

  /** The share of requests that the local instances should not receive. */
  get share(): number {
    const local = this.#local;
    if (!local.choiceOf(undefined).canServe([])) return 1;
    if (this.minInstances === 1) return 0;
    const { candidates } = local;
    if (this.#counted.candidates !== candidates) {
      // An instance that is ejected only for its errors still counts, because errors cause no failover.
      const reachable = [...local.loads].filter(
        ({ endpoint, isUnreachable }) =>
          endpointRank(endpoint) === ORDINARY_RANK && !isUnreachable && local.allows(endpoint),
      );
      this.#counted = { candidates, count: reachable.length };
    }
    return Math.max(0, 1 - this.#counted.count / this.minInstances);
  }

  /** Whether requests wait, because no local instance is usable and the first update of a target is on its way. */
  get isAwaitingTarget(): boolean {
    if (this.awaitedUntilMs === undefined || this.share < 1) return false;
    return this.targets.some(({ entry }) => entry.origin === "waiting");
  }

  get inFlight(): number {
    return this.targets.reduce((sum, { entry }) => sum + entry.upstream.stats.inFlight, 0);
  }

  /** Returns the targets that this agent may call, whatever the state of their instances. */
  allowed(traffic: TrafficKind): Service[] {
    return this.#allowed(traffic).map(({ entry }) => entry.upstream);
  }

  /** Returns the preferred target that has a usable instance. */
  firstUsable(traffic: TrafficKind, subset?: LabelSubset): Service | undefined {
    return this.allowed(traffic).find(
      (one) => one.imported?.problem === "" && one.choiceOf(subset).canServe([]),
    );
  }

  /** @returns `undefined` if the attempt stays in the local region */
  choose(
    query: FailoverQuery<Service>,
    decision: RoutingDecision | undefined,
  ): ForeignChoice<Service> | undefined {
    const local = this.#local.choiceOf(decision?.backend.subset);
    const canServe = local.canServe(query.unreached);
    // Errors cause no failover, even after they have moved the requests to a Route's fallback.
    if (
      !canServe &&
      local.ejected.some(
        (load) => load.health.cause === "errors" && !query.unreached.includes(load),
      )
    )
      return undefined;
    if (canServe && !query.isOverdue && query.draw >= this.share) return undefined;
    if (decision?.backend.status !== undefined) return undefined;
    const subset =
      decision && failoverSubset(decision.rules, decision.rule.split, decision.backend);
    const targets = this.#allowed(query.traffic);
    const target =
      usableTarget(targets, subset, query) ??
      (canServe ? undefined : this.#lastResort(targets, subset, query, local));
    if (target === undefined) return undefined;
    this.used.add(target.entry.upstream);
    return { service: target.entry.upstream, subset };
  }

  /** Without a usable instance anywhere, prefers reachable instances, and then the local region. */
  #lastResort(
    targets: readonly LinkedTarget<Service>[],
    subset: LabelSubset | undefined,
    query: FailoverQuery<Service>,
    local: EndpointBalancer,
  ): LinkedTarget<Service> | undefined {
    const untried = local.candidates.filter((load) => !query.unreached.includes(load));
    if (untried.some((load) => !load.isUnreachable)) return undefined;
    const hasLocalChance = untried.length > 0 || this.#local.isHolding;
    return targets.find((target) => {
      const { upstream } = target.entry;
      // An unreachable region must not turn a prompt error into a timeout.
      const maxFailures = local.candidates.length > 0 ? 1 : ATTEMPTS_PER_TARGET;
      const triesAny = !hasLocalChance && failuresAt(target, query) < maxFailures;
      const isReachable = (load: EndpointLoad): boolean =>
        upstream.imported?.problem === "" && !load.isUnreachable;
      return upstream
        .choiceOf(subset)
        .candidates.some((load) => (triesAny || isReachable(load)) && fits(target, load, query));
    });
  }

  #allowed(traffic: TrafficKind): LinkedTarget<Service>[] {
    return this.targets.filter(
      ({ entry, skipsTcp }) =>
        entry.upstream.imported?.isAllowed === true && !(skipsTcp && traffic === "tcp"),
    );
  }
}

function usableTarget<Service extends BalancedService>(
  targets: readonly LinkedTarget<Service>[],
  subset: LabelSubset | undefined,
  query: FailoverQuery<Service>,
): LinkedTarget<Service> | undefined {
  const usable = targets.filter((target) => {
    const { upstream } = target.entry;
    if (upstream.imported?.problem !== "") return false;
    return upstream.choiceOf(subset).usable.some((load) => fits(target, load, query));
  });
  return usable.find((target) => failuresAt(target, query) < ATTEMPTS_PER_TARGET) ?? usable[0];
}

function failuresAt<Service extends BalancedService>(
  { entry }: LinkedTarget<Service>,
  { unreached }: FailoverQuery<Service>,
): number {
  return unreached.filter((load) => entry.upstream.loadOf(load.endpoint.id) === load).length;
}

function fits<Service extends BalancedService>(
  { entry, skipsTcp }: LinkedTarget<Service>,
  load: EndpointLoad,
  query: FailoverQuery<Service>,
): boolean {
  const tls = query.targetOf(entry.upstream, load)?.tls;
  return tls?.kind === "mesh" && !(skipsTcp && tls.isTcp) && !query.unreached.includes(load);
}
