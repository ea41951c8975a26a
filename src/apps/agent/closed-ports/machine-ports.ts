import { type OtherInstances, type PortBlocker, runsOn } from "../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import type { LocalNetwork } from "../../../shared/network/local-network-types.ts";
import { machinePortRules } from "./core/port-rules.ts";
import { RuleKeeper, type RuleKeeperDependencies } from "./rule-keeper.ts";

/** Proxies ask every second, so an instance that none has named for this long is gone. */
const GONE_AFTER_MS = 3_000;

export interface MachinePortsDependencies extends RuleKeeperDependencies {
  readonly network: Pick<LocalNetwork, "has">;
  readonly table: string;
  /** The ports that the previous run has left closed. */
  readonly saved: readonly number[];
  readonly advice: string;
  /** Returns the instances in the current settings, whether or not their proxies run. */
  configured(): readonly InboundInstance[];
  /** Saves the list, and has its rules installed. */
  install(ports: readonly number[]): Promise<unknown>;
}

/** Closes the ports of the applications on this machine, for all proxies of a process. */
export class MachinePorts implements PortBlocker {
  readonly #deps: MachinePortsDependencies;
  readonly #keeper: RuleKeeper;
  /** The instances whose service refuses some caller, by key. */
  readonly #wanted = new Map<
    string,
    { readonly ports: readonly number[]; readonly atMs: number }
  >();
  /** Closed ports about which no proxy decides now, for example because it cannot start. The settings keep them closed. */
  readonly #inherited: Set<number>;

  constructor(deps: MachinePortsDependencies) {
    const { saved, table, advice } = deps;
    this.#deps = deps;
    this.#keeper = new RuleKeeper(deps, advice, machinePortRules(table, saved));
    this.#inherited = new Set(saved);
  }

  get ports(): number[] {
    const wanted = [...this.#wanted.values()].flatMap(({ ports }) => ports);
    return [...new Set([...this.#inherited, ...wanted])];
  }

  async block(
    wanted: readonly InboundInstance[],
    { unrestricted }: OtherInstances,
  ): Promise<ReadonlySet<string>> {
    const { clock, network } = this.#deps;
    const local = wanted.filter((one) => runsOn(one, network));
    for (const one of [...wanted, ...unrestricted]) {
      this.#inherit(one.key);
      for (const port of portsOf(one)) this.#inherited.delete(port);
    }
    for (const one of local)
      this.#wanted.set(one.key, { ports: portsOf(one), atMs: clock.nowMs() });
    return new Set((await this.review()) ? local.map(({ key }) => key) : []);
  }

  /** Opens the ports of the instances that the settings no longer list. @returns whether the rules are in force */
  review(): Promise<boolean> {
    const { clock, table, install, configured } = this.#deps;
    for (const [key, { atMs }] of this.#wanted)
      if (clock.nowMs() - atMs >= GONE_AFTER_MS) this.#inherit(key);
    for (const port of this.#inherited) {
      const isBlocked = (one: InboundInstance): boolean =>
        one.directAccess === "blocked" && !one.isDirect && portsOf(one).includes(port);
      if (!configured().some(isBlocked)) this.#inherited.delete(port);
    }
    const { ports } = this;
    return this.#keeper.ensure(machinePortRules(table, ports), () => install(ports));
  }

  #inherit(key: string): void {
    for (const port of this.#wanted.get(key)?.ports ?? []) this.#inherited.add(port);
    this.#wanted.delete(key);
  }
}

function portsOf({ instance }: InboundInstance): number[] {
  return instance.ports.map(({ port }) => port);
}
