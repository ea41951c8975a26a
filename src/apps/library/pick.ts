import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RequestRouting } from "../../proxy/request/request-routing.ts";
import type { InProcessRequest } from "../../proxy/request/router.ts";
import type { UpstreamService } from "../../proxy/upstream/upstream-service.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { formatAddress, type Metadata } from "../../shared/core/instance.ts";
import { RESULT_OF_ATTEMPT } from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";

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
  readonly #service: UpstreamService;
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  readonly #routing: RequestRouting<InProcessRequest> | undefined;
  #isEnded = false;

  constructor(
    service: UpstreamService,
    load: EndpointLoad,
    target: AttemptTarget,
    clock: Clock,
    routing?: RequestRouting<InProcessRequest>,
  ) {
    this.#routing = routing;
    this.id = load.endpoint.id;
    this.address = target.address.value;
    this.port = target.port;
    this.host = formatAddress(target.address, target.port);
    this.metadata = load.endpoint.metadata;
    this.load = load;
    this.#service = service;
    service.hasDirectPicks = true;
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
    service.begin(load, this.#startedAtMs);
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
    const choice = this.#service.choiceOf(this.#routing?.decision.backend.subset);
    if (outcome === "failure") this.#routing?.offerFallback(this.#service, nowMs);
    this.#service.end(this.load, outcome, this.#startedAtMs, nowMs, nowMs, nowMs, choice);
    const latencyMs = nowMs - this.#startedAtMs;
    this.#routing?.count(outcome, latencyMs);
    this.#service.stats.requests.add("", this.id, RESULT_OF_ATTEMPT[outcome], latencyMs);
  }

  /** Ends the pick as `cancelled` if its `using` block exits without a call to `end`. */
  [Symbol.dispose](): void {
    this.end("cancelled");
  }
}
