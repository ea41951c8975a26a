import type { ServerLoadReport } from "../../balancing/core/load-report.ts";
import type { ServedRequest, ServerLoadMeter } from "../../balancing/core/served-load.ts";
import type { RequestHandling } from "../../routing/core/service-rules.ts";
import type { FailureRules } from "../../routing/core/statuses.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { type RequestResult, SUCCESS_RESULT } from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { closeReasonOf, type MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import type { InboundCounter } from "../../telemetry/core/served-counter.ts";
import {
  type AttemptEndReason,
  grpcCodeOfResponse,
  isDeadlineOver,
  outcomeOfResponse,
  outcomeWithoutResponse,
} from "../core/outcome.ts";
import { isOpenEnded, isRegularEndOfStream, isStream } from "../core/streams.ts";
import type {
  AttemptListener,
  DirectResponse,
  Exchange,
  ForwardedFailureKind,
  ReasonFlag,
} from "../exchange.ts";
import type { InboundInstance } from "../inbound-address.ts";
import type { InvalidResponseLog } from "../telemetry/invalid-responses.ts";
import type { RequestTrace, Tracer } from "../telemetry/request-trace.ts";
import type { AdmittedRequest } from "./access-gate.ts";
import { type FailedAttemptEnd, failureResponseOf } from "./failures.ts";
import { inboundErrorMessage } from "./refusals.ts";

/**
 * How long a request keeps connecting to an application whose listen backlog is full. A direct client on Linux tries for
 * about as long. A caller that has half-closed may have left, and gets less time.
 */
const MAX_CONNECTING_MS = { waiting: 120_000, halfClosed: 15_000 };

/** Failures after which a caller may retry on another instance. */
const SEEN_AS: { readonly [End in AttemptEndReason]?: ForwardedFailureKind } = {
  "connect-failed": "not-sent",
  "pool-full": "not-sent",
  "no-socket": "not-sent",
  refused: "not-sent",
  reset: "broken",
};

export interface OpenRequest {
  /** Whether the response has begun, as it has for an established stream or connection. */
  readonly hasResponse: boolean;
  /** The position in the handler's `openRequests`. */
  index: number;
}

export interface InboundEnd extends Pick<DirectResponse, "status" | "by"> {
  readonly reason: ReasonFlag | undefined;
  readonly durationMs?: number;
  /** The time from the last byte of the request until the response began. */
  readonly latencyMs?: number;
  /** The result, if it cannot be derived from the status. */
  readonly known?: RequestResult | undefined;
  readonly failures?: FailureRules | undefined;
}

/** What all requests to one instance share. */
export interface InboundRequestContext {
  readonly program: InboundInstance;
  readonly clock: Clock;
  readonly served: ServerLoadMeter;
  readonly counter: InboundCounter;
  readonly tracing: Tracer | undefined;
  readonly invalidResponses: InvalidResponseLog;
  readonly report: (status: number, isStream?: boolean) => ServerLoadReport;
  attempt(
    target: AttemptTarget,
    exchange: Exchange,
    admitted: AdmittedRequest | undefined,
    request: AttemptListener,
  ): void;
  handlingOf(exchange: Exchange): RequestHandling | undefined;
  ended(request: OpenRequest, admitted: AdmittedRequest | undefined): void;
  record(exchange: Exchange, end: InboundEnd): void;
}

/** One admitted request to a local instance, from its first attempt to its record. */
export class InboundRequest implements AttemptListener, OpenRequest {
  index = 0;
  readonly wantsReport = false;
  readonly ownReport: (status: number) => ServerLoadReport;
  readonly #path: InboundRequestContext;
  readonly #exchange: Exchange;
  readonly #admitted: AdmittedRequest | undefined;
  readonly #served: ServedRequest;
  readonly #trace: RequestTrace | undefined;
  #target: AttemptTarget | undefined;
  #respondedAtMs: number | undefined;
  /** The time from the last byte of the request until the response began. */
  #latencyMs: number | undefined;
  #connection: MeteredConnection | undefined;
  #hasConnectTimedOut = false;

  constructor(
    path: InboundRequestContext,
    exchange: Exchange,
    admitted: AdmittedRequest | undefined,
  ) {
    this.#admitted = admitted;
    this.#path = path;
    this.#exchange = exchange;
    this.#served = path.served.begin(path.clock.nowMs(), exchange.isStreamingCall);
    path.counter.begin();
    this.ownReport = this.#served.isStream ? (status) => path.report(status, true) : path.report;
    this.#trace = path.tracing?.begin(exchange, "server", this.#served.startedAtMs);
    if (this.#trace === undefined) return;
    const { namespace, service } = path.program.instance;
    this.#trace.service = serviceKey(namespace, service);
    this.#trace.localService = this.#trace.service;
  }

  get hasResponse(): boolean {
    return this.#respondedAtMs !== undefined;
  }

  get traceparent(): string | undefined {
    return this.#trace?.traceparent;
  }

  sendTo(target: AttemptTarget): void {
    this.#target = target;
    this.#trace?.attemptBegan(this.#path.program.instance.id, target, this.#served.startedAtMs);
    this.#path.attempt(target, this.#exchange, this.#admitted, this);
  }

  /** Does nothing: load reports are read by the caller's agent. */
  reported(): void {}

  responseBegan(): void {
    this.headReceived();
  }

  headReceived(): void {
    if (this.#respondedAtMs !== undefined) return;
    const nowMs = this.#path.clock.nowMs();
    this.#respondedAtMs = nowMs;
    this.#latencyMs = this.#waitedMs(nowMs);
    if (isOpenEnded(this.#exchange)) this.#path.served.streamBegan(this.#served, nowMs);
  }

  /** Leaves out the time that the client has taken to send its request. */
  #waitedMs(nowMs: number): number {
    const elapsedMs = nowMs - this.#served.startedAtMs;
    return Math.min(elapsedMs, this.#exchange.sinceUploadMs ?? elapsedMs);
  }

  connectionOpened(connection: MeteredConnection): void {
    this.#connection = connection;
    this.#path.counter.connections.opened(connection);
  }

  connectTimedOut(): void {
    this.#hasConnectTimedOut = true;
  }

  /** Tries again after a connect timeout. The application is only busy, because a stopped one refuses connections. */
  #reconnects(elapsedMs: number): boolean {
    this.#hasConnectTimedOut = false;
    const maxMs = MAX_CONNECTING_MS[this.#exchange.seemsAbandoned ? "halfClosed" : "waiting"];
    if (elapsedMs >= maxMs || this.#target === undefined) return false;
    this.#path.attempt(this.#target, this.#exchange, this.#admitted, this);
    return true;
  }

  attemptEnded(end: AttemptEndReason, status: number, detail: string): void {
    const { served, counter, clock } = this.#path;
    const nowMs = clock.nowMs();
    const exchange = this.#exchange;
    const elapsedMs = nowMs - this.#served.startedAtMs;
    if (this.#hasConnectTimedOut && this.#reconnects(elapsedMs)) return;
    this.#trace?.attemptEnded(end, status, nowMs);
    const failures = this.#failuresOf(status, elapsedMs);
    const isEndOfStream = this.#isEndOfStream(end, elapsedMs);
    const outcome = isEndOfStream ? "success" : this.#outcomeOf(end, status, elapsedMs, failures);
    const known = isEndOfStream ? SUCCESS_RESULT : undefined;
    const latencyMs = this.#latencyMs ?? this.#waitedMs(nowMs);
    served.end(this.#served, outcome, nowMs);
    const sendingMs =
      this.hasResponse && !isStream(exchange) ? nowMs - (this.#respondedAtMs ?? nowMs) : 0;
    counter.end(outcome, latencyMs + sendingMs);
    if (this.#connection !== undefined)
      counter.connections.closed(this.#connection, closeReasonOf(this.#connection, elapsedMs));
    this.#path.ended(this, this.#admitted);
    const failure = end === "responded" ? undefined : this.#reject(end, detail, nowMs);
    const [sent, reason] = [failure?.status || status, failure?.reason];
    this.#trace?.ended(sent, reason, nowMs);
    this.#path.record(exchange, {
      status: sent,
      reason,
      durationMs: elapsedMs,
      latencyMs,
      known,
      failures,
    });
  }

  /** At a call's deadline, gRPC responds in place of a hung server. */
  #failuresOf(status: number, elapsedMs: number): FailureRules | undefined {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#exchange;
    const isError = status >= 400 || Boolean(grpcCodeOfResponse(this.#exchange, status));
    if (!isError || isDeadlineOver(timeoutMs, elapsedMs)) return undefined;
    return this.#path.handlingOf(this.#exchange)?.failures;
  }

  #isEndOfStream(end: AttemptEndReason, elapsedMs: number): boolean {
    if (!this.hasResponse || !isRegularEndOfStream(this.#exchange, end, elapsedMs)) return false;
    // A rule's timeout arrives as the call's deadline, but is not the client's own.
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#path.handlingOf(this.#exchange) ?? {};
    return !isDeadlineOver(timeoutMs, elapsedMs);
  }

  #outcomeOf(
    end: AttemptEndReason,
    status: number,
    elapsedMs: number,
    failures: FailureRules | undefined,
  ): AttemptOutcome {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#exchange;
    if (end !== "responded") return outcomeWithoutResponse(end, timeoutMs, elapsedMs);
    return outcomeOfResponse(status, grpcCodeOfResponse(this.#exchange, status), failures);
  }

  #reject(
    end: FailedAttemptEnd,
    detail: string,
    nowMs: number,
  ): Pick<InboundEnd, "status" | "reason"> {
    if (end === "protocol-error") {
      const { namespace, service, id } = this.#path.program.instance;
      this.#path.invalidResponses.report(serviceKey(namespace, service), id, detail, nowMs);
    }
    const failure = failureResponseOf(end, this.#exchange.method);
    if (failure.status > 0) {
      const { key } = this.#path.program;
      const message = `${failure.status}: ${failure.what}: ${key}: ${detail}. ${failure.advice}`;
      const told = inboundErrorMessage(this.#exchange, { ...failure, message });
      this.#exchange.reject(failure.status, failure.reason, told, SEEN_AS[end]);
    }
    return failure;
  }
}
