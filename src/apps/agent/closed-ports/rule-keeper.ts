import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { PortRules } from "./core/port-rules.ts";

/** How long one result serves all proxies of the process, each of which asks every second. */
const VERIFIED_FOR_MS = 500;

const PATIENCE_CHECK_MS = 50;

/** The pause after a failure, because each attempt starts a process. */
const RETRY_MS = 10_000;

export interface RuleKeeperDependencies {
  readonly clock: Clock;
  readonly log: Log;
  isProven(proofAddress: string): Promise<boolean>;
  /** How long another process may need to install the rules. Default: they are in force when `install` resolves. */
  readonly patienceMs?: number;
}

/** Installs one set of rules, verifies it, and restores it after a firewall reload. It never removes rules unasked. */
export class RuleKeeper {
  readonly #deps: RuleKeeperDependencies;
  readonly #advice: string;
  readonly #work = new SerialQueue();
  /** The script that was installed last, whether or not that has succeeded. */
  #requested: string | undefined;
  /** The proof of the latest rules that may be in force. */
  #proofAddress: string | undefined;
  #latest: { script: string; isInForce: boolean; validUntilMs: number } | undefined;

  /**
   * @param advice what the user must check if the rules cannot be installed
   * @param installed the rules that an earlier run has left, if they are known
   */
  constructor(deps: RuleKeeperDependencies, advice: string, installed?: PortRules) {
    this.#deps = deps;
    this.#advice = advice;
    [this.#requested, this.#proofAddress] = [installed?.script, installed?.proofAddress];
  }

  /** @param install applies the rules, or has them applied. @returns whether they are in force. Never rejects. */
  ensure(rules: PortRules, install: () => Promise<unknown>): Promise<boolean> {
    return this.#work.run(async () => {
      const { clock, log } = this.#deps;
      const former = this.#latest?.script === rules.script ? this.#latest : undefined;
      if (former !== undefined && clock.nowMs() < former.validUntilMs) return former.isInForce;
      const problem = await this.#apply(rules, install).catch(errorMessage);
      const isInForce = problem === undefined;
      if (isInForce) this.#proofAddress = rules.proofAddress;
      else if (former?.isInForce !== false && this.#proofAddress !== undefined)
        log.error(
          { problem },
          `the rules for the applications' own ports cannot be set. ${this.#advice}`,
        );
      const validUntilMs = clock.nowMs() + (isInForce ? VERIFIED_FOR_MS : RETRY_MS);
      this.#latest = { script: rules.script, isInForce, validUntilMs };
      return isInForce;
    });
  }

  /** @returns why the rules are not in force */
  async #apply(rules: PortRules, install: () => Promise<unknown>): Promise<string | undefined> {
    const { clock, patienceMs = 0 } = this.#deps;
    const isUnchanged = this.#requested === rules.script;
    this.#requested = rules.script;
    this.#proofAddress = rules.proofAddress ?? this.#proofAddress;
    if (isUnchanged && (await this.#isInForce(rules))) return undefined;
    await install();
    const endMs = clock.nowMs() + patienceMs;
    while (!(await this.#isInForce(rules))) {
      if (clock.nowMs() >= endMs)
        return "they have no effect, or a firewall drops the UDP datagrams on loopback that test them";
      await pause(clock, PATIENCE_CHECK_MS);
    }
    return undefined;
  }

  /** Rules that close nothing are in force once the earlier ones are gone. */
  async #isInForce({ proofAddress }: PortRules): Promise<boolean> {
    if (proofAddress !== undefined) return this.#deps.isProven(proofAddress);
    return this.#proofAddress === undefined || !(await this.#deps.isProven(this.#proofAddress));
  }
}
