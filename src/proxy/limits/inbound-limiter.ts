import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { DirectResponse, Exchange } from "../exchange.ts";
import type { AdmittedRequest } from "../request/access-gate.ts";
import { clientAddressOf, type TrustedProxies } from "../request/client-address.ts";
import type { RequestOriginResolver, ServiceLimits } from "./service-limits.ts";

/** Describes request origins at an inbound listener, which identifies callers only by their certificates. */
function originsOf(trusted: (() => TrustedProxies) | undefined): RequestOriginResolver {
  return {
    place: "instances",
    callerOf: ({ caller }) => parseSpiffeId(caller?.id ?? "")?.name ?? "",
    addressOf: (exchange) =>
      trusted ? clientAddressOf(exchange, trusted()) : exchange.clientAddress,
  };
}

export interface InboundLimiterTarget {
  readonly inFlight: number;
  send(exchange: Exchange, admitted: AdmittedRequest | undefined): void;
  refuse(exchange: Exchange, response: DirectResponse, admitted: AdmittedRequest | undefined): void;
}

/** Applies a service's rate limits and concurrency limit at one inbound listener. */
export class InboundLimiter {
  readonly #limitsOf: () => ServiceLimits | undefined;
  readonly #program: InboundLimiterTarget;
  readonly #clock: Clock;
  readonly #origins: RequestOriginResolver;
  /** The waiting requests, oldest first, each with the function that sends it. */
  readonly #queue = new Map<Exchange, () => void>();
  #isSending = false;

  constructor(
    limitsOf: () => ServiceLimits | undefined,
    program: InboundLimiterTarget,
    clock: Clock,
    trusted?: () => TrustedProxies,
  ) {
    this.#origins = originsOf(trusted);
    this.#limitsOf = limitsOf;
    this.#program = program;
    this.#clock = clock;
  }

  admit(exchange: Exchange, admitted: AdmittedRequest | undefined): void {
    const limits = this.#limitsOf();
    // Send queued requests first, in case the concurrency limit was raised.
    this.slotFreed();
    const refusal = limits?.refusal(
      exchange,
      admitted?.target ?? exchange.path,
      this.#origins,
      this.#clock.nowMs(),
    );
    if (refusal !== undefined) this.#program.refuse(exchange, refusal, admitted);
    else if (limits === undefined || this.#hasSlot()) this.#program.send(exchange, admitted);
    else this.#enqueue(exchange, admitted, limits);
  }

  slotFreed(): void {
    // Guard against re-entry: a request may end synchronously while it is being sent.
    if (this.#queue.size === 0 || this.#isSending) return;
    this.#isSending = true;
    try {
      for (const send of this.#queue.values()) {
        if (!this.#hasSlot()) break;
        send();
      }
    } finally {
      this.#isSending = false;
    }
  }

  #hasSlot(): boolean {
    const max = this.#limitsOf()?.concurrency?.max;
    return max === undefined || this.#program.inFlight < max;
  }

  #enqueue(exchange: Exchange, admitted: AdmittedRequest | undefined, limits: ServiceLimits): void {
    const { max = 0, queue = 0, waitMs = 0 } = limits.concurrency ?? {};
    const refuse = (how: string): void => {
      limits.overflowCount++;
      const why = `this instance has its ${max} concurrent requests, and ${how}`;
      this.#program.refuse(
        exchange,
        limits.tooManyRequestsResponse(exchange, "(concurrency)", why, waitMs),
        admitted,
      );
    };
    if (this.#queue.size >= queue) {
      refuse(`${queue} more wait`);
      return;
    }
    const cancel = this.#clock.after(waitMs, () => {
      this.#queue.delete(exchange);
      refuse(`none ended within ${waitMs} ms`);
    });
    this.#queue.set(exchange, () => {
      cancel();
      this.#queue.delete(exchange);
      this.#program.send(exchange, admitted);
    });
  }
}
