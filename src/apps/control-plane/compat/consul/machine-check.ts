import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { isLoopback } from "../../../../shared/core/loopback.ts";
import type { ConsulRegistration } from "./registration.ts";
import type { CheckResult, RunningCheckOptions } from "./running-check.ts";

/** The ID of the check with which Consul reports that a machine's agent is alive. */
export const MACHINE_CHECK_ID = "serfHealth";

/** A closed port shows that the machine runs, and does not disturb the application. Source: RFC 863. */
const DISCARD_PORT = 9;

const TIMEOUT_MS = 2_000;
const INTERVAL_MS = { answering: 10_000, silent: 2_000 };

/** Longer than a network needs to find another route. */
const DOWN_AFTER_MS = 20_000;

export const UNCHECKED_MACHINE: CheckResult = {
  status: "passing",
  output: "Weir has not checked this machine",
};
const ANSWERS: CheckResult = {
  status: "passing",
  output: "the machine answers connection attempts",
};
const DOWN: CheckResult = {
  status: "critical",
  output: "the machine no longer answers connection attempts",
};

export interface MachineCheckOptions
  extends Pick<RunningCheckOptions, "clock" | "random" | "prober" | "changed"> {
  /** Whether this replica's own network may be the cause of a silence. */
  readonly isCutOff: () => boolean;
}

/**
 * Stands in for Consul's gossip, for a service that nothing else would take out when its machine dies. A machine that has never
 * answered may be behind a firewall, so it stays unchecked.
 */
export class MachineCheck {
  result: CheckResult;
  readonly #host: string;
  readonly #ports: readonly number[];
  readonly #options: MachineCheckOptions;
  readonly #stopped = new AbortController();
  #silentSinceMs: number | undefined;
  #cancel: () => void = () => undefined;

  /** Whether a service has no check, and runs on the machine that registered it. Another sender may leave while the service stays. */
  static isNeededBy({
    definition: { checks, address },
    machine,
    node,
  }: ConsulRegistration): boolean {
    const isOwnAddress = address.kind === "ip" && address.value === machine;
    return (
      checks.length === 0 &&
      node === undefined &&
      isOwnAddress &&
      !isLoopback(joinHostPort(machine, 0))
    );
  }

  constructor({ machine, definition, results }: ConsulRegistration, options: MachineCheckOptions) {
    this.#host = machine;
    this.#ports = [DISCARD_PORT, definition.port].filter((port) => port > 0);
    this.#options = options;
    this.result = new Map(results).get(MACHINE_CHECK_ID) ?? UNCHECKED_MACHINE;
  }

  /** @param isTakenOver spreads the first probes over the interval */
  start(isTakenOver: boolean): void {
    this.#probeIn(isTakenOver ? this.#options.random() * INTERVAL_MS.answering : 0);
  }

  stop(): void {
    this.#cancel();
    this.#stopped.abort();
  }

  #probeIn(delayMs: number): void {
    this.#cancel = this.#options.clock.after(delayMs, () => void this.#probe());
  }

  async #probe(): Promise<void> {
    const { clock, changed, isCutOff } = this.#options;
    const answers = await this.#answers();
    if (this.#stopped.signal.aborted) return;
    const nowMs = clock.nowMs();
    const hasAnswered = this.result.output !== UNCHECKED_MACHINE.output;
    this.#silentSinceMs =
      answers || !hasAnswered || isCutOff() ? undefined : (this.#silentSinceMs ?? nowMs);
    const isDown = nowMs - (this.#silentSinceMs ?? nowMs) >= DOWN_AFTER_MS;
    this.#probeIn(this.#silentSinceMs === undefined ? INTERVAL_MS.answering : INTERVAL_MS.silent);
    const result = (answers && ANSWERS) || (isDown && DOWN) || this.result;
    if (result.output === this.result.output) return;
    this.result = result;
    changed();
  }

  /** Also tries the service's port, because a firewall may admit nothing else. */
  async #answers(): Promise<boolean> {
    for (const port of this.#ports) {
      const target = { kind: "tcp", host: this.#host, port } as const;
      const result = await this.#options.prober
        .probe(target, TIMEOUT_MS, this.#stopped.signal)
        .catch(() => undefined);
      if (result?.ok || result?.isRefused) return true;
    }
    return false;
  }
}
