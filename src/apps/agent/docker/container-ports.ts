import type { OtherInstances, PortBlocker } from "../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { containerPortRules } from "../closed-ports/core/port-rules.ts";
import { RuleKeeper, type RuleKeeperDependencies } from "../closed-ports/rule-keeper.ts";
import { closedContainer, isBehindHost } from "./core/closed-container.ts";
import type { ManagedContainer } from "./managed-container.ts";

/** How long the previous run's rules stay unchanged while the proxies of running containers are starting. */
const STARTING_MS = 10_000;

/** Far more services than one host runs at a time. */
const MAX_SERVICES = 1_000;

const ADVICE = "The kernel needs the nftables families inet and bridge";

export interface ContainerPortsDependencies extends RuleKeeperDependencies {
  install(script: string): Promise<unknown>;
}

/**
 * Closes the ports of containers whose service refuses some caller. The rules follow the containers instead of their
 * instances, so that they also cover a container that is starting or stopping, and outlive the agent.
 */
export class ContainerPorts implements PortBlocker {
  readonly #deps: ContainerPortsDependencies;
  readonly #keeper: RuleKeeper;
  /** Whether each service refuses some caller, or may do so. An entry outlives a deploy of the service. */
  readonly #isRestricted = new BoundedMap<ServiceKey, boolean>(MAX_SERVICES);
  #containers: (() => readonly ManagedContainer[]) | undefined;
  #startingUntilMs = 0;

  constructor(deps: ContainerPortsDependencies) {
    this.#deps = deps;
    this.#keeper = new RuleKeeper(deps, ADVICE);
  }

  /** Call when the existing containers have been read. */
  start(containers: () => readonly ManagedContainer[]): void {
    this.#containers = containers;
    this.#startingUntilMs = this.#deps.clock.nowMs() + STARTING_MS;
  }

  async block(
    wanted: readonly InboundInstance[],
    { undecided, unrestricted }: OtherInstances,
  ): Promise<ReadonlySet<string>> {
    for (const one of unrestricted) this.#isRestricted.set(serviceOf(one), false);
    for (const one of [...wanted, ...undecided]) this.#isRestricted.set(serviceOf(one), true);
    const closed = (await this.review()).filter(({ container }) => isBehindHost(container));
    return new Set(closed.flatMap(({ membership }) => membership?.local?.key ?? []));
  }

  /** Call after each change of a container. @returns the containers whose rules are in force */
  async review(): Promise<ManagedContainer[]> {
    const { clock, install } = this.#deps;
    if (this.#containers === undefined) return [];
    const running = this.#containers().filter(({ container }) => container.address !== "");
    const isUnknown = ({ membership }: ManagedContainer): boolean =>
      membership?.local !== undefined && this.#isRestricted.get(membership.service) === undefined;
    if (clock.nowMs() < this.#startingUntilMs && running.some(isUnknown)) return [];
    this.#startingUntilMs = 0;
    const closed = running.filter(
      ({ membership }) =>
        membership !== undefined &&
        this.#isRestricted.get(membership.service) === true &&
        (membership.local?.directAccess ?? "blocked") === "blocked",
    );
    const rules = containerPortRules(
      closed.map(({ container, membership }) =>
        closedContainer(
          container,
          (membership?.local?.instance.ports ?? membership?.listedPorts ?? []).map(
            ({ port }) => port,
          ),
          membership?.findsPorts === true,
        ),
      ),
    );
    return (await this.#keeper.ensure(rules, () => install(rules.script))) ? closed : [];
  }
}

function serviceOf({ instance }: InboundInstance): ServiceKey {
  return serviceKey(instance.namespace, instance.service);
}
