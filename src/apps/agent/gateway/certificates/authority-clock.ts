import { formatDuration } from "../../../../shared/core/duration-text.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { AcmeAuthority } from "./acme.ts";
import { orderBackoffMs } from "./core/turns.ts";

/** How often the CA's time is fetched again, because the monotonic clock stops while a machine is suspended. */
const ASK_EVERY_MS = 3_600_000;

/**
 * A gateway may claim an order only if the CA responded within this time. A gateway that cannot reach the CA therefore
 * leaves orders to other gateways.
 */
const FRESH_MS = 30_000;

const NOTABLE_SKEW_MS = 300_000;

/** Tracks the certificate authority's time. With a wrong local clock, a gateway would renew constantly or never. */
export class AuthorityClock {
  /** The error of the last request to the CA; `""` if the request succeeded. */
  problem = "";
  readonly #authority: AcmeAuthority;
  readonly #clock: Clock;
  readonly #log: Log;
  /** The CA's wall time minus the local monotonic time. */
  #offsetMs: number | undefined;
  #heardAtMs = Number.NEGATIVE_INFINITY;
  #asksAtMs = Number.NEGATIVE_INFINITY;
  #failureCount = 0;

  constructor(authority: AcmeAuthority, clock: Clock, log: Log) {
    [this.#authority, this.#clock, this.#log] = [authority, clock, log];
  }

  get isKnown(): boolean {
    return this.#offsetMs !== undefined;
  }

  /** Returns the CA's time, or the local time until the CA has responded. */
  wallMs(): number {
    return this.#offsetMs === undefined
      ? this.#clock.wallMs()
      : this.#clock.nowMs() + this.#offsetMs;
  }

  /** Whether the CA responded recently. If not, sends a new request unless a backoff is in effect. */
  isReachable(withinMs = FRESH_MS): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#heardAtMs < withinMs) return true;
    if (nowMs >= this.#asksAtMs) void this.#ask();
    return false;
  }

  syncIfStale(): void {
    this.isReachable(ASK_EVERY_MS);
  }

  cancelBackoff(): void {
    if (Number.isFinite(this.#asksAtMs)) this.#asksAtMs = Number.NEGATIVE_INFINITY;
  }

  async #ask(): Promise<void> {
    this.#asksAtMs = Number.POSITIVE_INFINITY;
    const answer = await this.#authority.wallMs();
    const [nowMs, ownMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    if (!("value" in answer)) {
      const waitMs = orderBackoffMs("away", ++this.#failureCount, answer.retryAfterMs);
      [this.problem, this.#asksAtMs] = [answer.problem, nowMs + waitMs];
      const fields = { problem: answer.problem, retryIn: formatDuration(waitMs) };
      this.#log.warn(
        fields,
        "the certificate authority does not answer; orders wait, and any present certificates stay in use",
      );
      return;
    }
    const wallMs = answer.value ?? ownMs;
    if (Math.abs(wallMs - ownMs) > NOTABLE_SKEW_MS)
      this.#log.warn(
        { by: formatDuration(Math.abs(wallMs - ownMs)) },
        "this machine's clock differs from the certificate authority's, which decides about renewals",
      );
    [this.#offsetMs, this.#heardAtMs, this.#asksAtMs] = [wallMs - nowMs, nowMs, nowMs];
    [this.problem, this.#failureCount] = ["", 0];
  }
}
