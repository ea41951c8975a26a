import { HealthMonitor } from "../../../../client/health-monitor.ts";
import { PROVEN, UNPROVEN } from "../../../../core/health/probe-state.ts";
import type { Random } from "../../../../core/model/random.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Prober } from "../../../../ports/prober.ts";
import type { CheckDefinition, CheckStatus } from "./check-definition.ts";

import { BUSY, consulProber } from "./http-check.ts";

/** Consul's own limit. Source: hashicorp/consul, checks.DefaultBufSize. */
const MAX_OUTPUT_CHARACTERS = 4_096;

const IN_DOUBT =
  "no report within the TTL, but the program may be reporting to a replica that is out of reach; its port accepts connections";

export interface CheckOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
  /** Called when the status changes. */
  readonly changed: () => void;
  /** Called when only the output changes. */
  readonly outputChanged: () => void;
  /** It was critical for as long as its definition allows. @returns false to be called again after as long */
  readonly givenUp: () => boolean;
  /** Called when it fails without a word from the program. @returns whether that counts; if not, `judge` decides */
  readonly silent: () => boolean;
}

/** What a check found last. */
export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
}

/** A health check at work: the server probes, or waits for reports of the program. */
export class RunningCheck {
  readonly definition: CheckDefinition;
  readonly #options: CheckOptions;
  readonly #monitor: HealthMonitor;
  #result: CheckResult;
  /** Set while silence does not count: the result that it would give, and the one before. */
  #doubt: { readonly failure: CheckResult; readonly before: CheckResult } | undefined;
  #silentAtMs = 0;
  #wasExtended = false;
  #cancelStart = () => {};
  #cancelExpiry = () => {};
  #cancelEnd = () => {};

  /** @param last what an earlier run found, which holds until there is a new result */
  constructor(definition: CheckDefinition, last: CheckResult | undefined, options: CheckOptions) {
    this.definition = definition;
    this.#options = options;
    this.#result = last ?? { status: definition.status, output: definition.output ?? "" };
    this.#monitor = new HealthMonitor({
      ...options,
      prober: consulProber(options.prober),
      onChange: () => undefined,
      onResult: ({ ok, status, detail, isRefused }) => {
        const passing = status === BUSY ? "warning" : "passing";
        const result: CheckResult = { status: ok ? passing : "critical", output: detail };
        if (ok || status !== undefined || isRefused) this.#heard(result);
        else this.#silent(result);
      },
    });
  }

  get result(): CheckResult {
    return this.#result;
  }

  /** @param isTakenOver with many others: probes are then spread over their interval, as there are not sockets for all at once */
  start(isTakenOver: boolean): void {
    const { plan } = this.definition;
    const { clock, random } = this.#options;
    if (plan !== undefined) {
      const state = this.#result.status === "critical" ? UNPROVEN : PROVEN;
      const probe = (): void => this.#monitor.add("", plan, state);
      if (isTakenOver) this.#cancelStart = clock.after(random() * plan.intervalMs, probe);
      else probe();
    }
    this.expireLater();
    this.#endLater();
  }

  /** What the program says, which holds for the TTL. */
  report(result: CheckResult): void {
    this.#wasExtended = false;
    this.expireLater();
    this.#heard(result);
  }

  /** Its program has registered it again, and may be a new process: its TTL and its time in `critical` start anew. */
  renew(): void {
    this.#doubt = undefined;
    this.expireLater();
    this.#endLater();
  }

  /** Gives reports that went elsewhere time to arrive: once, so that a link that flaps cannot keep a dead program passing. */
  extend(): void {
    if (!this.#wasExtended) this.expireLater();
    this.#wasExtended = true;
  }

  get isInDoubt(): boolean {
    return this.#doubt !== undefined;
  }

  /** Whether a probe that began after that time has got no response. */
  hasFailedSince(sinceMs: number): boolean {
    const { plan } = this.definition;
    return plan !== undefined && this.#silentAtMs - plan.timeoutMs >= sinceMs;
  }

  /** Decides a silence that does not count by other evidence. It may be decided again. */
  judge(isDown: boolean): void {
    if (this.#doubt === undefined) return;
    const { failure, before } = this.#doubt;
    this.#found(isDown ? failure : { status: before.status, output: IN_DOUBT });
  }

  /** Silence counts again, from now. */
  endDoubt(): void {
    if (this.#doubt === undefined) return;
    this.#doubt = undefined;
    this.expireLater();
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

  /** The TTL starts anew. */
  expireLater(): void {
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
