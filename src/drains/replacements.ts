import type { ServiceAgent } from "../discovery/core/drain-state/drain-barrier.ts";
import type { ReaderPlace } from "../discovery/core/reader-places.ts";
import type { EndpointFilter, ServiceView } from "../discovery/core/service-view.ts";
import { withRegisteredWeight } from "../discovery/core/weighted-endpoint.ts";
import type { Discovery } from "../discovery/discovery.ts";
import { compiledRulesOf } from "../discovery/view-rules.ts";
import { isInSubset } from "../routing/core/label-subset.ts";
import { type Backend, backendsAndFallbacks } from "../routing/core/split.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import { machineOf } from "../shared/core/machine-tag.ts";
import type { InstanceId, ServiceKey } from "../shared/core/names.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ForwardingRoutes } from "./forwarding-routes.ts";

export interface ReplacementOptions {
  readonly clock: Clock;
  readonly discovery: Discovery;
  /** Selects the endpoints of a service that agents may call; `undefined` if they may call all. */
  readonly allowedEndpoints: (view: ServiceView) => EndpointFilter | undefined;
}

/** The version since which a service has had an instance that takes the requests of one rule. */
interface Successor {
  readonly service: ServiceKey;
  readonly since: number;
}

interface Finding {
  readonly version: number;
  readonly isAllowed: EndpointFilter | undefined;
  readonly places: ReadonlySet<ReaderPlace>;
  /** `undefined` if some requests have no successor. */
  readonly successors: readonly Successor[] | undefined;
}

/** Decides whether other local instances take all requests of a draining instance. */
export class Replacements {
  readonly #options: ReplacementOptions;
  /** Every acknowledgement asks again, usually with no change in between. */
  readonly #findings = new WeakMap<Endpoint, Finding>();
  readonly #republishing = new Set<ServiceView>();
  #routes: ForwardingRoutes | undefined;

  constructor(options: ReplacementOptions) {
    this.#options = options;
  }

  /**
   * Returns the version since which agents know a replacement for an instance in every rule that may use it;
   * `undefined` if one rule has none. Only an instance that the rule selects is a replacement.
   * @param readers the places of the callers that are not agents
   */
  since(
    view: ServiceView,
    id: InstanceId,
    agents: readonly ServiceAgent[],
    readers: readonly ReaderPlace[],
  ): number | undefined {
    const own = view.get(id);
    if (own === undefined) return view.otherSince(id);
    const places = new Set(readers);
    for (const { place } of agents) if (place !== undefined) places.add(place);
    const { successors } = this.#findingOf(view, own, places);
    if (!successors?.every((one) => one.service === view.key || this.#isKnown(one, agents)))
      return undefined;
    const since = Math.max(...successors.map((one) => one.since));
    if (since > view.version) this.#republish(view, id);
    return since;
  }

  #findingOf(view: ServiceView, own: Endpoint, places: ReadonlySet<ReaderPlace>): Finding {
    const { version } = this.#options.discovery;
    const isAllowed = this.#options.allowedEndpoints(view);
    const known = this.#findings.get(own);
    const isCurrent = known?.version === version && known.isAllowed === isAllowed;
    if (isCurrent && known.places.symmetricDifference(places).size === 0) return known;
    const isReached = reachedInsteadOf(own, [...places]);
    // An endpoint that agents may not call has only callers to which the restriction does not apply.
    const fits: EndpointFilter = (one) =>
      one.id !== own.id && isReached(one) && (isAllowed?.(own) !== true || isAllowed(one));
    const successors = this.#successorsOf(view, own, fits, isReached);
    const finding = { version, isAllowed, places, successors };
    this.#findings.set(own, finding);
    return finding;
  }

  #successorsOf(
    view: ServiceView,
    own: Endpoint,
    fits: EndpointFilter,
    isReached: EndpointFilter,
  ): Successor[] | undefined {
    // Callers that ignore Routes need an instance of the service itself.
    const all = [successorIn(view, fits)];
    for (const uses of this.#currentRoutes().usesOf(view, own)) {
      const subset = uses[0]?.subset;
      const inSubset = successorIn(view, (one) => fits(one) && isInSubset(one.metadata, subset));
      if (inSubset !== undefined) all.push(inSubset);
      for (const { alternatives } of inSubset === undefined ? uses : []) {
        let found: Successor | undefined;
        for (const other of alternatives) found ??= this.#successorAt(other, isReached);
        if (found === undefined) return undefined;
        all.push(found);
      }
    }
    return all.every((one) => one !== undefined) ? all : undefined;
  }

  #currentRoutes(): ForwardingRoutes {
    const { discovery } = this.#options;
    if (this.#routes?.version !== discovery.resourcesVersion)
      this.#routes = new ForwardingRoutes(discovery);
    return this.#routes;
  }

  /** Another service counts only if each of its rules has one of its own instances, whichever rule a request matches. */
  #successorAt({ service, subset }: Backend, isReached: EndpointFilter): Successor | undefined {
    const view = this.#options.discovery.find(service);
    if (view === undefined) return undefined;
    const isAllowed = this.#options.allowedEndpoints(view);
    const rules = subset === undefined ? compiledRulesOf(view).rules : undefined;
    const groups = rules
      ? [rules.fallback, ...rules.rules].map(({ split }) => backendsAndFallbacks(split))
      : [[{ service, subset, status: undefined }]];
    let since = 0;
    for (const backends of groups) {
      if (backends.every(({ status }) => status !== undefined)) continue;
      const isSelected: EndpointFilter = ({ metadata }) =>
        backends.some((one) => one.service === service && isInSubset(metadata, one.subset));
      const found = view.usableSince(
        (one) => isSelected(one) && isReached(one) && isAllowed?.(one) !== false,
      );
      if (found === undefined) return undefined;
      since = Math.max(since, found);
    }
    return { service, since };
  }

  /** An xDS client states by itself whether it keeps the draining instance. */
  #isKnown({ service, since }: Successor, agents: readonly ServiceAgent[]): boolean {
    const behind = this.#options.discovery
      .agentsOf(service)
      .filter((one) => one.ackedVersion < since && !one.callsBefore && one.lostForMs === undefined);
    const ids = new Set(behind.map(({ agentId }) => agentId));
    return !agents.some(({ agentId }) => ids.has(agentId));
  }

  /** Agents may have used the instance until another service took over, and report such requests only with a new version. */
  #republish(view: ServiceView, id: InstanceId): void {
    if (this.#republishing.has(view)) return;
    this.#republishing.add(view);
    const { clock, discovery } = this.#options;
    // A drain can be checked while a version is being published.
    clock.after(0, () => {
      discovery.commit();
      const own = view.get(id);
      if (own !== undefined) discovery.republish(view.key, withRegisteredWeight(own));
      discovery.commit();
      this.#republishing.delete(view);
    });
  }
}

/** Selects the endpoints that every caller of `own` reaches. A replica does not know on which other machine a caller runs. */
function reachedInsteadOf(own: Endpoint, places: readonly ReaderPlace[]): EndpointFilter {
  const machine = isThisMachine(own.address.value) ? machineOf(own.registrationId) : "";
  const callers = places.filter((place) => place.name !== "here" || place.reaches(own));
  return (one) =>
    (machine !== "" && machineOf(one.registrationId) === machine) ||
    callers.every((place) => place.reaches(one));
}

function successorIn(view: ServiceView, isWanted: EndpointFilter): Successor | undefined {
  const since = view.usableSince(isWanted);
  return since === undefined ? undefined : { service: view.key, since };
}
