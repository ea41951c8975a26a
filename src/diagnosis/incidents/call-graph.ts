/** Follows failures from callers to the services that they call, until it reaches a service whose failures are its own. */
import type { Streak } from "../../telemetry/core/health/streak.ts";
import type { CallerEvidence, CallFault } from "../../telemetry/core/health/traffic-breakdown.ts";
import { beganWithRoute, CHANGE_WINDOW_MS, changesBefore, onsetOf } from "./changes.ts";
import { NEARLY_ALL, shareOf, staysEjected } from "./comparison.ts";
import type { ServiceEvidence } from "./evidence.ts";

/**
 * A service's bad calls must amount to this share of its own bad requests to explain them. A dependency that fails
 * now and then can therefore not take the blame for an outage.
 */
const MIN_EXPLAINED_SHARE = 0.4;

/** A dependency with a smaller share is not followed. */
const MIN_FOLLOWED_SHARE = 0.1;

/** Connections that send without a reply explain a problem if they fell silent at most this long before it began. */
const UNANSWERED = { minSeconds: 3, maxLeadMs: 30_000 };

/** The calls of a shared agent explain the problem of one of its services only if both began about together. */
const MAX_ONSET_GAP_MS = 60_000;

/** The service at which a chain of failures begins, and how its callers notice the fault. */
export interface Origin {
  readonly service: ServiceEvidence;
  /** `undefined` if the service is its own origin. */
  readonly fault?: CallFault | undefined;
  /** Set if some of the origin's own calls go badly. It lists the origin and the services in a cycle with it. */
  readonly cycle?: readonly string[] | undefined;
  /** Whether the chain includes calls that another service of the caller's agent may have made. */
  readonly isUnsure?: boolean | undefined;
}

interface Dependency extends Pick<Origin, "isUnsure"> {
  readonly service: ServiceEvidence;
  readonly fault: CallFault;
  /** The bad calls as a share of the caller's bad requests. */
  readonly share: number;
  /** For the calls of a shared agent, the number of its services whose problem they could explain. */
  readonly claimants?: number;
}

/** Returns the origin of each service's bad requests, by the service's name. */
export function findOrigins(services: readonly ServiceEvidence[]): Map<string, Origin> {
  const graph = new CallGraph(services);
  return new Map(services.map((service) => [service.name, graph.originOf(service)]));
}

class CallGraph {
  /** The dependencies that explain each service's bad requests, the largest first. */
  readonly #dependencies = new Map<ServiceEvidence, readonly Dependency[]>();
  readonly #withBadCalls = new Set<ServiceEvidence>();
  readonly #reached = new Map<ServiceEvidence, ReadonlyMap<ServiceEvidence, Origin>>();

  constructor(services: readonly ServiceEvidence[]) {
    const byName = new Map(services.map((service) => [service.name, service]));
    const links = services.flatMap((callee) =>
      callee.callers.flatMap((edge) => linksOf(callee, edge, byName)),
    );
    const byCaller = Map.groupBy(links, ({ caller }) => caller);
    for (const caller of services) {
      const possible = byCaller.get(caller) ?? [];
      const known = possible.filter(({ isUnsure }) => !isUnsure);
      const all = (totalShare(known) >= MIN_EXPLAINED_SHARE ? known : possible).sort(
        (a, b) => suspicionOf(b) - suspicionOf(a) || a.service.name.localeCompare(b.service.name),
      );
      if (all.length > 0) this.#withBadCalls.add(caller);
      this.#dependencies.set(caller, totalShare(all) >= MIN_EXPLAINED_SHARE ? all : []);
    }
  }

  originOf(start: ServiceEvidence): Origin {
    for (const { service, isUnsure } of this.#reachedFrom(start).values()) {
      // A refusal never reaches the service, so the service's own dependencies have no part in it.
      const [main] = this.#dependenciesOf(service);
      if (main !== undefined && endsChain(main.fault)) return after(isUnsure, main);
      if (!this.#isDeadEnd(service)) continue;
      const members = [...this.#reachedFrom(service).keys()];
      const origin = this.#leastExplained(members) ?? service;
      const cycle = this.#withBadCalls.has(origin) ? members.map(({ name }) => name) : undefined;
      return { ...this.#reachedFrom(start).get(origin), service: origin, cycle };
    }
    return { service: start };
  }

  #dependenciesOf(service: ServiceEvidence): readonly Dependency[] {
    return this.#dependencies.get(service) ?? [];
  }

  /** Whether the failures lead nowhere else: the service has no failing dependency, or is part of a closed cycle. */
  #isDeadEnd(service: ServiceEvidence): boolean {
    const reached = [...this.#reachedFrom(service).keys()];
    const leadsOut = (one: ServiceEvidence): boolean =>
      !this.#reachedFrom(one).has(service) ||
      this.#dependenciesOf(one)
        .slice(0, 1)
        .some(({ fault }) => endsChain(fault));
    return !reached.some(leadsOut);
  }

  /** In a cycle, every service has failing calls. The origin fails more requests than its calls account for. */
  #leastExplained(cycle: readonly ServiceEvidence[]): ServiceEvidence | undefined {
    const explained = (one: ServiceEvidence): number =>
      this.#dependenciesOf(one).reduce(
        (sum, { share, claimants = 1 }) => sum + share / claimants,
        0,
      );
    // Delays overlap, so they cannot be counted off. A service that keeps every caller waiting does so by itself.
    const alwaysLate = cycle.filter(
      ({ calls }) => shareOf(calls.delayed) + shareOf(calls.lost) >= NEARLY_ALL,
    );
    return (alwaysLate.length > 0 ? alwaysLate : cycle).toSorted(
      (a, b) => explained(a) - explained(b) || a.name.localeCompare(b.name),
    )[0];
  }

  /** Returns `start` and the services that its failures lead to, depth first, with the way in which each was reached. */
  #reachedFrom(start: ServiceEvidence): ReadonlyMap<ServiceEvidence, Origin> {
    return this.#reached.getOrInsertComputed(start, () => {
      const reached = new Map<ServiceEvidence, Origin>();
      const waiting: Origin[] = [{ service: start }];
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
        if (reached.has(next.service)) continue;
        reached.set(next.service, next);
        const onward = this.#dependenciesOf(next.service).filter(({ fault }) => !endsChain(fault));
        for (const one of onward.reverse()) waiting.push(after(next.isUnsure, one));
      }
      return reached;
    });
  }
}

/** Continues a chain of calls, which is only as certain as its least certain link. */
function after(wasUnsure: boolean | undefined, { service, fault, isUnsure }: Dependency): Origin {
  return { service, fault, isUnsure: wasUnsure || isUnsure };
}

/** Returns the callers whose bad requests these calls can explain. */
function linksOf(
  callee: ServiceEvidence,
  edge: CallerEvidence,
  byName: ReadonlyMap<string, ServiceEvidence>,
): (Dependency & { readonly caller: ServiceEvidence })[] {
  const isUnsure = edge.sources.length > 1;
  const links = edge.sources
    .flatMap((name) => byName.get(name) ?? [])
    .filter((caller) => caller !== callee)
    .map((caller) => ({ ...dependencyOf(caller, callee, edge), caller, isUnsure }))
    .filter(({ share }) => share >= MIN_FOLLOWED_SHARE)
    .filter(({ caller, fault }) => !isUnsure || beganTogether(caller, callee, edge.calls[fault]));
  return links.map((link) => ({ ...link, claimants: links.length }));
}

function beganTogether(caller: ServiceEvidence, callee: ServiceEvidence, calls: Streak): boolean {
  // No call reaches the closed port of a TCP service that is down, so only the registry knows when it failed.
  const onsetMs = onsetOf(callee) || callee.lastChangeAgoMs;
  return [calls.sinceFirstMs || undefined, onsetMs].some(
    (agoMs = Infinity) => Math.abs(agoMs - onsetOf(caller)) <= MAX_ONSET_GAP_MS,
  );
}

function endsChain(fault: CallFault): boolean {
  return fault === "refused" || fault === "rejected";
}

/**
 * A request that a Route forwards counts for both services. It is the Route's fault if the problem began with the Route,
 * and otherwise that of the service whose instances received it.
 */
function suspicionOf({ service, share }: Dependency): number {
  if (beganWithRoute(service)) return 2 * share;
  return service.instances.some(({ failed, delayed }) => failed.bad + delayed.bad > 0)
    ? 1.2 * share
    : share;
}

function totalShare(dependencies: readonly Dependency[]): number {
  return dependencies.reduce((sum, { share }) => sum + share, 0);
}

function dependencyOf(
  caller: ServiceEvidence,
  service: ServiceEvidence,
  edge: CallerEvidence,
): Dependency {
  if (caller.hasBrokenRoute) return { service, fault: "errors", share: 0 };
  const blocking = blockingFault(caller, service, edge);
  if (blocking !== undefined) return { service, fault: blocking, share: 1 };
  const { weight, isWaiting } = troubleOf(caller);
  if (caller.isDown || weight === 0) return { service, fault: "errors", share: 0 };
  // A timeout that is too short makes the service cancel its own calls, which then look lost too.
  if (isWaiting && beganWithRoute(caller)) return { service, fault: "lost", share: 0 };
  const { calls } = edge;
  const faults: CallFault[] = ["errors", "lost", "refused"];
  // A slow response fails no request, unless a caller further up stops waiting.
  if (isWaiting) faults.push(calls.slow.weight > calls.delayed.weight ? "slow" : "delayed");
  if (rejectsSinceChange(service, calls.rejected)) faults.push("rejected");
  const hasFinding = service.isDown || Object.values(service.incidents).some(Boolean);
  const current = faults.filter(
    (fault) => hasFinding || calls[fault].bad > 0 || calls[fault].weight >= 1,
  );
  const [fault = "errors"] = current.sort((a, b) => calls[b].weight - calls[a].weight);
  const share = current.reduce((sum, one) => sum + calls[one].weight, 0) / weight;
  return { service, fault, share };
}

/**
 * One connection carries any number of a caller's queries, so a failing TCP service explains any number of failures, unless
 * it had failed long before they began.
 */
function blockingFault(
  caller: ServiceEvidence,
  service: ServiceEvidence,
  { hasConnections, calls: { unanswered } }: CallerEvidence,
): CallFault | undefined {
  const { isTcp, isDown, lastChangeAgoMs = Infinity, incidents, instances } = service;
  if (!isTcp || !hasConnections) return undefined;
  const serving = instances.filter(({ id, state }) => id !== "" && state === "serving");
  const isEjected = serving.length > 0 && serving.every(staysEjected);
  const failedAgoMs = Math.min(
    isDown ? lastChangeAgoMs : Infinity,
    incidents.failed || incidents.broken ? onsetOf(service) : Infinity,
  );
  if (isEjected || failedAgoMs <= onsetOf(caller) + CHANGE_WINDOW_MS) return "lost";
  const isSilent =
    unanswered.badSeconds >= UNANSWERED.minSeconds &&
    unanswered.sinceFirstMs <= onsetOf(caller) + UNANSWERED.maxLeadMs;
  return isSilent ? "unanswered" : undefined;
}

/** Client errors are normal, unless they began with a change, such as a Route that rewrites paths wrongly. */
function rejectsSinceChange(service: ServiceEvidence, { bad, sinceFirstMs }: Streak): boolean {
  if (bad === 0) return false;
  const { resource } = changesBefore(service, [], sinceFirstMs);
  const isNew = (one: ServiceEvidence["instances"][number]): boolean =>
    changesBefore(service, [one], sinceFirstMs).deploy !== undefined;
  return resource !== undefined || service.instances.some(isNew);
}

/** Measures a service's most serious symptom, and tells whether its callers mostly wait instead of getting errors. */
function troubleOf({ incidents, calls, instances }: ServiceEvidence): {
  readonly weight: number;
  readonly isWaiting: boolean;
} {
  const { errors, lost, delayed, slow } = calls;
  const failures = errors.weight + lost.weight;
  if (incidents.failed || incidents.abandoned)
    return { weight: failures, isWaiting: lost.weight > errors.weight };
  if (incidents.slow) return { weight: slow.weight, isWaiting: true };
  const attempts = instances.reduce((sum, { failed }) => sum + failed.weight, 0);
  const waits = Math.max(delayed.weight, slow.weight);
  return {
    weight: Math.max(failures, attempts) + waits,
    isWaiting: waits + lost.weight > errors.weight,
  };
}
