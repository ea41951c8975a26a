import { type OtherInstances, type PortBlocker, runsOn } from "../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import type { LocalNetwork } from "../../../shared/network/local-network-types.ts";
import { machinePortRules } from "./core/port-rules.ts";
import { RuleKeeper, type RuleKeeperDependencies } from "./rule-keeper.ts";

/**
 * How long a port stays closed after a proxy has last asked for that. The programs of a restarted agent start one after
 * the other, and a removed instance may still be running.
 */
const HOLD_MS = 60_000;

export interface MachinePortsDependencies extends RuleKeeperDependencies {
  readonly network: Pick<LocalNetwork, "has">;
  readonly table: string;
  /** The ports that the previous run has left closed. */
  readonly saved: readonly number[];
  readonly advice: string;
  /** Saves the list, and has its rules installed. */
  install(ports: readonly number[]): Promise<unknown>;
}

interface Hold {
  readonly ports: readonly number[];
  readonly untilMs: number;
}

/** Closes the ports of the applications on this machine, for all proxies of a process. */
export class MachinePorts implements PortBlocker {
  readonly #deps: MachinePortsDependencies;
  readonly #keeper: RuleKeeper;
  /** Keyed by instance, or by number for a port that the previous run has closed. */
  readonly #holds = new Map<string | number, Hold>();

  constructor(deps: MachinePortsDependencies) {
    const { saved, table, advice } = deps;
    this.#deps = deps;
    this.#keeper = new RuleKeeper(deps, advice, machinePortRules(table, saved));
    for (const port of saved) this.#hold(port, [port]);
  }

  get ports(): number[] {
    return [...new Set([...this.#holds.values()].flatMap(({ ports }) => ports))];
  }

  async block(
    wanted: readonly InboundInstance[],
    { undecided, unrestricted }: OtherInstances,
  ): Promise<ReadonlySet<string>> {
    const local = wanted.filter((one) => runsOn(one, this.#deps.network));
    for (const port of undecided.flatMap(portsOf))
      if (this.#holds.has(port)) this.#hold(port, [port]);
    for (const one of [...wanted, ...unrestricted])
      for (const key of [one.key, ...portsOf(one)]) this.#holds.delete(key);
    for (const one of local) this.#hold(one.key, portsOf(one));
    return new Set((await this.review()) ? local.map(({ key }) => key) : []);
  }

  /** Opens the ports that nothing holds closed any more. @returns whether the rules are in force */
  review(): Promise<boolean> {
    const { clock, table, install } = this.#deps;
    for (const [key, { untilMs }] of this.#holds)
      if (clock.nowMs() >= untilMs) this.#holds.delete(key);
    const { ports } = this;
    return this.#keeper.ensure(machinePortRules(table, ports), () => install(ports));
  }

  #hold(key: string | number, ports: readonly number[]): void {
    this.#holds.set(key, { ports, untilMs: this.#deps.clock.nowMs() + HOLD_MS });
  }
}

function portsOf({ instance }: InboundInstance): number[] {
  return instance.ports.map(({ port }) => port);
}
