import { endpointRank, ORDINARY_RANK } from "../../balancing/core/endpoint-class.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import type { BalancedService, EndpointGroup } from "./endpoint-group.ts";
import { StandbyPorts } from "./standby-ports.ts";

/** The groups that follow a service's own endpoints. `GroupSearch` walks them for one request. */
export class StandbyGroups<Service extends BalancedService> {
  /** In order of preference. */
  groups: readonly EndpointGroup<Service>[] = [];
  minInstances = 1;
  /** The time until which requests wait for the first update of a new group; `undefined` afterwards. */
  awaitedUntilMs: number | undefined;
  /** The groups' services that have received requests since the last failback. */
  readonly used = new Set<Service>();
  readonly ports: StandbyPorts;
  readonly local: Service;
  #counted = { candidates: [] as readonly EndpointLoad[], count: 0 };

  constructor(local: Service) {
    this.local = local;
    this.ports = new StandbyPorts(local);
  }

  /** The share of requests that the service's own instances should not receive. */
  get share(): number {
    const { local } = this;
    if (!local.choiceOf(undefined).canServe([])) return 1;
    if (this.minInstances === 1) return 0;
    const { candidates } = local;
    if (this.#counted.candidates !== candidates) {
      // An instance that has returned counts during its trial too.
      const serving = [...local.loads].filter(
        ({ endpoint, health, isUnreachable }) =>
          endpointRank(endpoint) === ORDINARY_RANK &&
          health.state !== "failed" &&
          !isUnreachable &&
          local.allows(endpoint),
      );
      this.#counted = { candidates, count: serving.length };
    }
    return Math.max(0, 1 - this.#counted.count / this.minInstances);
  }

  /** Whether requests wait, because no own instance is usable and the first update of a group is on its way. */
  get isAwaited(): boolean {
    if (this.awaitedUntilMs === undefined || this.share < 1) return false;
    return this.groups.some(({ isLoading }) => isLoading);
  }

  /** Whether only a standby can let the drain of the service's last instance complete. */
  get isNeededForDrain(): boolean {
    const { local } = this;
    if (local.choiceOf(undefined).hasInstances) return false;
    return [...local.loads].some(({ endpoint }) => endpoint.state === "draining");
  }

  get inFlight(): number {
    return this.groups.reduce((sum, { service }) => sum + service.stats.inFlight, 0);
  }

  /** Returns the groups that this caller may use, whatever the state of their instances. */
  carrying(traffic: TrafficKind): EndpointGroup<Service>[] {
    return this.groups.filter((group) => group.carries(traffic));
  }

  groupOf(service: Service): EndpointGroup<Service> | undefined {
    return this.groups.find((group) => group.service === service);
  }

  /** Returns the service of the preferred group that has a usable instance. */
  firstUsable(traffic: TrafficKind, subset?: LabelSubset): Service | undefined {
    return this.carrying(traffic).find(
      ({ isReachable, service }) => isReachable && service.choiceOf(subset).canServe([]),
    )?.service;
  }

  /** Records an attempt at a standby, which brings the next trial of the preferred endpoints closer. */
  countAttempt(at: Service): void {
    this.used.add(at);
    for (const one of [this.local, ...this.groups.map(({ service }) => service)]) {
      if (one === at) return;
      one.health.trials.requests += 1;
    }
  }
}
