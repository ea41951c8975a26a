import { HealthMonitor } from "../../../../client/health-monitor.ts";
import { HEALTHY_PROBE_STATE, STARTING_PROBE_STATE } from "../../../../shared/core/probe-state.ts";
import type { Random } from "../../../../shared/core/random.ts";
import type { Prober } from "../../../../shared/probe/prober.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { CheckDefinition, CheckStatus } from "./check-definition.ts";

import { BUSY_HTTP_STATUS, withConsulHttpRules } from "./http-check.ts";

/** Consul's own limit. Source: hashicorp/consul, checks.DefaultBufSize. */
const MAX_OUTPUT_CHARACTERS = 4_096;

const IN_DOUBT =
  "no report within the TTL, but the program may be reporting to a replica that is out of reach; its port accepts connections";

export interface RunningCheckOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
  readonly changed: () => void;
  /** Called when only the output changes. */
  readonly outputChanged: () => void;
  /**
   * Called when the check has been critical for `deregisterAfterMs`.
   * @returns false to be called again after the same period
   */
  readonly givenUp: () => boolean;
  /**
   * Called when a TTL expires or a probe gets no response.
   * @returns whether this counts as a failure; if not, `resolveDoubt` determines the status
   */
  readonly silent: () => boolean;
}

export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
}

/** A running health check that either probes the application or waits for its TTL reports. */
export class RunningCheck {
  readonly definition: CheckDefinition;
  readonly #options: RunningCheckOptions;
  readonly #monitor: HealthMonitor;
  #result: CheckResult;
  /** The timeout's failure and the result before it. Set while it is unclear whether the timeout is a real failure. */
  #doubt: { readonly failure: CheckResult; readonly before: CheckResult } | undefined;
  #silentAtMs = 0;
  #wasExtended = false;
  #cancelStart = () => {};
  #cancelExpiry = () => {};
  #cancelEnd = () => {};

  /** @param last the result from an earlier run, used until there is a new result */
  constructor(
    definition: CheckDefinition,
    last: CheckResult | undefined,
    options: RunningCheckOptions,
  ) {
    this.definition = definition;
    this.#options = options;
    this.#result = last ?? { status: definition.status, output: definition.output ?? "" };
    this.#monitor = new HealthMonitor({
      ...options,
      prober: withConsulHttpRules(options.prober),
      onChange: () => undefined,
      onResult: ({ ok, status, detail, isRefused }) => {
        const passing = status === BUSY_HTTP_STATUS ? "warning" : "passing";
        const result: CheckResult = { status: ok ? passing : "critical", output: detail };
        if (ok || status !== undefined || isRefused) this.#heard(result);
        else this.#silent(result);
      },
    });
  }

  get result(): CheckResult {
    return this.#result;
  }

  /** @param isTakenOver spreads the first probes over the interval, so that a bulk takeover does not run out of sockets */
  start(isTakenOver: boolean): void {
    const { plan } = this.definition;
    const { clock, random } = this.#options;
    if (plan !== undefined) {
      const state = this.#result.status === "critical" ? STARTING_PROBE_STATE : HEALTHY_PROBE_STATE;
      const probe = (): void => this.#monitor.add("", plan, state);
      if (isTakenOver) this.#cancelStart = clock.after(random() * plan.intervalMs, probe);
      else probe();
    }
    this.restartTtl();
    this.#endLater();
  }

  /** Records a result that the application reported, and restarts the TTL. */
  report(result: CheckResult): void {
    this.#wasExtended = false;
    this.restartTtl();
    this.#heard(result);
  }

  /** Restarts the TTL and the deregistration timer after a re-registration, which may come from a new process. */
  renew(): void {
    this.#doubt = undefined;
    this.restartTtl();
    this.#endLater();
  }

  /**
   * Restarts the TTL, so that reports sent to other replicas can arrive. Applies only once per report, so that a
   * flapping link cannot keep a dead application passing.
   */
  extend(): void {
    if (!this.#wasExtended) this.restartTtl();
    this.#wasExtended = true;
  }

  get isInDoubt(): boolean {
    return this.#doubt !== undefined;
  }

  /** Whether a probe that started after `sinceMs` got no response. */
  hasFailedSince(sinceMs: number): boolean {
    const { plan } = this.definition;
    return plan !== undefined && this.#silentAtMs - plan.timeoutMs >= sinceMs;
  }

  /** Sets the status after an inconclusive timeout, based on other evidence. May be called repeatedly. */
  resolveDoubt(isDown: boolean): void {
    if (this.#doubt === undefined) return;
    const { failure, before } = this.#doubt;
    this.#found(isDown ? failure : { status: before.status, output: IN_DOUBT });
  }

  /** Discards an inconclusive timeout and restarts the TTL. */
  endDoubt(): void {
    if (this.#doubt === undefined) return;
    this.#doubt = undefined;
    this.restartTtl();
  }

  stop(): void {
    this.#cancelStart();
    this.#monitor.stop();
    this.#cancelExpiry();
    this.#cancelEnd();
  }

  #heard(result: CheckResult): void {
    this.#doubt = undefined;
    this.#found(result);
  }

  #silent(failure: CheckResult): void {
    const before = this.#doubt?.before ?? this.#result;
    this.#silentAtMs = this.#options.clock.nowMs();
    if (this.#options.silent()) this.#heard(failure);
    else this.#doubt = { failure, before };
  }

  #found({ status, output }: CheckResult): void {
    const before = this.#result;
    this.#result = { status, output: output.slice(0, MAX_OUTPUT_CHARACTERS) };
    if (status === before.status) {
      if (this.#result.output !== before.output) this.#options.outputChanged();
      return;
    }
    this.#endLater();
    this.#options.changed();
  }

  restartTtl(): void {
    const { ttlMs } = this.definition;
    if (ttlMs === undefined) return;
    this.#cancelExpiry();
    this.#cancelExpiry = this.#options.clock.after(ttlMs, () => {
      const output = `TTL expired (last output before timeout: ${this.#result.output})`;
      this.#silent({ status: "critical", output });
    });
  }

  #endLater(): void {
    const { deregisterAfterMs } = this.definition;
    this.#cancelEnd();
    if (deregisterAfterMs === undefined || this.#result.status !== "critical") return;
    this.#cancelEnd = this.#options.clock.after(deregisterAfterMs, () => {
      if (!this.#options.givenUp()) this.#endLater();
    });
  }
}
