import type { OtherInstances, PortBlocker } from "../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { containerPortRules, type PortRules } from "../closed-ports/core/port-rules.ts";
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

interface Plan {
  readonly closedKeys: ReadonlySet<string>;
  readonly rules: PortRules;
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
  #containers: () => readonly ManagedContainer[] | undefined = () => undefined;
  #startingUntilMs: number | undefined;
  #wanted: Plan | undefined;

  constructor(deps: ContainerPortsDependencies) {
    this.#deps = deps;
    this.#keeper = new RuleKeeper(deps, ADVICE);
  }

  /** @param containers returns `undefined` while the list may lack running containers, whose rules must then stay */
  start(containers: () => readonly ManagedContainer[] | undefined): void {
    this.#containers = containers;
  }

  async block(
    wanted: readonly InboundInstance[],
    { undecided, unrestricted }: OtherInstances,
  ): Promise<ReadonlySet<string>> {
    const verdicts = new Map(unrestricted.map((one) => [serviceOf(one), false]));
    for (const one of [...wanted, ...undecided]) verdicts.set(serviceOf(one), true);
    const isNews = [...verdicts].some(([key, verdict]) => this.#isRestricted.get(key) !== verdict);
    for (const [key, verdict] of verdicts) this.#isRestricted.set(key, verdict);
    // Every service's proxy asks each second, so the rules are built only after a change.
    return isNews || this.#wanted === undefined ? this.review() : this.#ensure();
  }

  /** @returns `undefined` until the service's proxy has an instance */
  isRestricted(service: ServiceKey): boolean | undefined {
    return this.#isRestricted.get(service);
  }

  /** Call after each change of a container. @returns the keys of the instances whose ports are closed */
  review(): Promise<ReadonlySet<string>> {
    const all = this.#containers();
    if (all !== undefined && !this.#isStarting(all)) this.#wanted = this.#plan(all);
    return this.#ensure();
  }

  async #ensure(): Promise<ReadonlySet<string>> {
    if (this.#wanted === undefined) return new Set();
    const { closedKeys, rules } = this.#wanted;
    const isInForce = await this.#keeper.ensure(rules, () => this.#deps.install(rules.script));
    return isInForce ? closedKeys : new Set();
  }

  #isStarting(all: readonly ManagedContainer[]): boolean {
    if (this.#wanted !== undefined) return false;
    const nowMs = this.#deps.clock.nowMs();
    this.#startingUntilMs ??= nowMs + STARTING_MS;
    const isUnknown = ({ membership }: ManagedContainer): boolean =>
      membership?.local !== undefined && this.#isRestricted.get(membership.service) === undefined;
    return nowMs < this.#startingUntilMs && all.filter(isRunning).some(isUnknown);
  }

  #plan(all: readonly ManagedContainer[]): Plan {
    const taken = new Set(
      all.filter(isRunning).flatMap(({ container }) => container.hostPorts.map(({ port }) => port)),
    );
    const closed = all.filter(
      ({ membership }) =>
        membership !== undefined &&
        this.#isRestricted.get(membership.service) === true &&
        (membership.local?.directAccess ?? "blocked") === "blocked",
    );
    const containers = closed.map(({ container, membership }) => {
      const ports = membership?.local?.instance.ports ?? [];
      const numbers = ports.map(({ port }) => port);
      return closedContainer(container, numbers, membership?.findsPorts === true, taken);
    });
    const keys = closed
      .filter(isRunning)
      .flatMap(
        ({ container, membership }) => (isBehindHost(container) && membership?.local?.key) || [],
      );
    return { closedKeys: new Set(keys), rules: containerPortRules(containers) };
  }
}

function isRunning({ container }: ManagedContainer): boolean {
  return container.state === "running";
}

function serviceOf({ instance }: InboundInstance): ServiceKey {
  return serviceKey(instance.namespace, instance.service);
}
