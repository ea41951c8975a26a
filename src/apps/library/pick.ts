import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AttemptEndReason } from "../../proxy/core/outcome.ts";
import type { Attempt, SentRequest } from "../../proxy/selection/attempt.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { formatAddress, type Metadata } from "../../shared/core/instance.ts";
import { RESULT_OF_ATTEMPT } from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";

/** The program does not say how a request failed, so a failure is not taken for a response. */
const END_OF_OUTCOME: Readonly<Record<AttemptOutcome, AttemptEndReason>> = {
  success: "responded",
  client_error: "responded",
  failure: "reset",
  cancelled: "client-gone",
};

/**
 * An endpoint for one request that the program sends itself. It counts as in flight until `end` is called.
 * A forgotten pick makes the endpoint look busy for ever, so declare it with `using`, or call `end` in a
 * `finally` block.
 */
export class Pick {
  /** The instance's id. */
  readonly id: string;
  /** An IP address, a host name, or the path of a unix socket. */
  readonly address: string;
  /** 0 for a unix socket. */
  readonly port: number;
  /** The address with the port: `10.0.0.7:80`, `[::1]:80` or `unix:/run/x.sock`. */
  readonly host: string;
  readonly metadata: Metadata;
  readonly load: EndpointLoad;
  readonly #attempt: Attempt<SentRequest>;
  readonly #clock: Clock;
  #isEnded = false;

  constructor(attempt: Attempt<SentRequest>, clock: Clock) {
    const { service, load, target } = attempt.choice;
    this.id = load.endpoint.id;
    this.address = target.address.value;
    this.port = target.port;
    this.host = formatAddress(target.address, target.port);
    this.metadata = load.endpoint.metadata;
    this.load = load;
    this.#attempt = attempt;
    service.hasDirectPicks = true;
    this.#clock = clock;
  }

  /**
   * Reports the outcome of the request, from which the balancing policy learns. Report a failure only if
   * the endpoint caused it: a broken connection, or a 5xx. Report a 4xx as `refused`. Only the first call counts.
   */
  end(result: "success" | "refused" | "failure" | "cancelled"): void {
    if (this.#isEnded) return;
    const outcome: AttemptOutcome = result === "refused" ? "client_error" : result;
    this.#isEnded = true;
    const nowMs = this.#clock.nowMs();
    const { service, beganAtMs } = this.#attempt;
    this.#attempt.end(END_OF_OUTCOME[outcome], 0, outcome, "", nowMs);
    service.stats.requests.add("", this.id, RESULT_OF_ATTEMPT[outcome], nowMs - beganAtMs);
  }

  /** Ends the pick as `cancelled` if its `using` block exits without a call to `end`. */
  [Symbol.dispose](): void {
    this.end("cancelled");
  }
}
