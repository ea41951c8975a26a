import type { LoadReport } from "../../balancing/core/load-report.ts";
import {
  drawFault,
  FAULT_TIMED_OUT,
  grpcCodeOfFault,
  type InjectedFault,
} from "../../routing/core/fault.ts";
import type { ServiceMatch } from "../../routing/core/match.ts";
import type { RequestHandling } from "../../routing/core/service-rules.ts";
import { type FailureRules, listsStatus } from "../../routing/core/statuses.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import {
  GRPC_UNAVAILABLE,
  grpcStatusName,
  httpStatusOfGrpcCode,
} from "../../shared/core/grpc-status.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { serviceKey } from "../../shared/core/names.ts";
import {
  ABANDONED_RESULT,
  PROTOCOL_MISMATCH_RESULT,
  parseRefusalCause,
  REFUSED_BY_HEADER,
  type RequestResult,
  SUCCESS_RESULT,
} from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import {
  type AttemptEndReason,
  grpcCodeOfResponse,
  isDeadlineOver,
  outcomeOfResponse,
  outcomeWithoutResponse,
  resultOfResponse,
} from "../core/outcome.ts";
import { publicErrorMessage } from "../core/public-request.ts";
import type {
  AttemptListener,
  DirectResponse,
  Exchange,
  ReasonFlag,
  ResponseHeader,
  RoutedPath,
} from "../exchange.ts";
import { isRepeatable } from "../health/core/request-kind.ts";
import { Attempt } from "../selection/attempt.ts";
import { type Choice, Selection, type SelectionContext } from "../selection/selection.ts";
import type { InvalidResponseLog } from "../telemetry/invalid-responses.ts";
import { resultWithoutResponse } from "../telemetry/request-result.ts";
import type { RequestTrace, Tracer } from "../telemetry/request-trace.ts";
import { mayBeDeadlineMiss } from "../upstream/attempt-verdict.ts";
import { requestTimeoutOf } from "../upstream/service-settings.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { clientAddressOf, type TrustedProxies } from "./client-address.ts";
import {
  describeFailedRequest,
  type FailedAttemptEnd,
  failureResponseOf,
  MAX_DESCRIBED_ATTEMPTS,
  NOT_PROCESSED_RESULTS,
} from "./failures.ts";
import { runsDelegated, withoutForgedHeaders, withView } from "./internal-headers.ts";
import type { LongBodies } from "./long-bodies.ts";
import { recordSentRequest, type SentRequestContext } from "./record-sent.ts";
import type { RequestRouting } from "./request-routing.ts";
import {
  leavesQueue,
  obeyRetryHeaders,
  type RetrySituation,
  staysInQueue,
  tryAcquireRetry,
} from "./retry-decision.ts";

/** The dependencies that all requests of an agent share. */
export interface ProxiedRequestContext extends SentRequestContext, SelectionContext<Exchange> {
  readonly clock: Clock;
  readonly trustedProxies: TrustedProxies;
  readonly longBodies: LongBodies;
  readonly invalidResponses: InvalidResponseLog;
  /** `undefined` if tracing is off. */
  readonly tracing: Tracer | undefined;
  /** The key of a gateway's first Route; `""` in other agents. */
  readonly gatewayRoute: string;
  /** Called exactly once per request, at its end. */
  ended(): void;
}

/** One request through the agent: its deadline, retries and final response. `Selection` chooses the endpoints. */
export class ProxiedRequest implements AttemptListener {
  /** Whether the client is outside the mesh. If so, errors omit instance names and addresses. */
  isPublic = false;
  /** The service that the client addressed, once resolved. Unset for hosts outside the mesh, which are not counted. */
  called: UpstreamService | undefined;
  /** Called after a connect timeout. @returns whether another request object has taken over the exchange */
  handsOver: (() => boolean) | undefined;
  previousAttempts = 0;
  readonly #context: ProxiedRequestContext;
  readonly #exchange: Exchange;
  readonly #startedAtMs: number;
  readonly #route: ServiceMatch | undefined;
  readonly #trace: RequestTrace | undefined;
  #service: UpstreamService | undefined;
  #routing: RequestRouting<Exchange> | undefined;
  #selection: Selection<Exchange> | undefined;
  #attempt: Attempt<Exchange> | undefined;
  /** Whether the current attempt tests an ejected endpoint, and is repeated elsewhere if it fails. */
  #isRepeatedTrial = false;
  /** Set if the current attempt's response was dropped for a retry. */
  #dropped: { readonly status: number; readonly grpcCode: number | undefined } | undefined;
  #deadlineAtMs = 0;
  #attemptEndsAtMs = 0;
  /** Set if the endpoint's agent refused the current attempt. */
  #refusal: RequestResult | undefined;
  /** Whether the current attempt's response comes from the endpoint's agent, and not from the service. */
  #isOfAgent = false;
  #attempts = 0;
  #longBodyBytes = 0;
  #isFinished = false;
  #history = "";

  /** @param route `undefined` for a request that matches no route. */
  constructor(
    context: ProxiedRequestContext,
    exchange: Exchange,
    route: ServiceMatch | undefined,
    nowMs: number,
  ) {
    this.#context = context;
    this.#exchange = exchange;
    this.#route = route;
    this.#startedAtMs = nowMs;
    this.#trace = context.tracing?.begin(exchange, "client", nowMs);
    if (this.#trace === undefined) return;
    // As in the control plane, a gateway has the name of its identity, or else the name of its Route.
    this.#trace.localService = context.caller() || context.gatewayRoute;
    if (route) this.#trace.service = serviceKey(route.namespace, route.service);
  }

  /** Records the routing result early, because a route rule may end the request before `start` is called. */
  routed(routing: RequestRouting<Exchange>): void {
    this.#routing = routing;
    this.#service = routing.service;
  }

  /** Starts the first attempt. @param nowMs avoids a clock read, which costs more than picking an endpoint. */
  start(service: UpstreamService, nowMs: number, routing?: RequestRouting<Exchange>): void {
    this.#service = service;
    this.#routing = routing;
    const ofRule = this.#handling?.timeoutMs;
    const { timeoutMs = ofRule ?? requestTimeoutOf(service.settings, this.#route) } =
      this.#exchange;
    // The deadline covers all attempts.
    this.#deadlineAtMs = nowMs + Math.min(timeoutMs, ofRule ?? timeoutMs);
    if (ofRule !== undefined) this.#exchange.limitDeadline?.(ofRule);
    // Only requests add to the retry budget; retries do not.
    service.retryBudget.deposit(nowMs);
    const selection = new Selection(
      this.#context,
      this.#exchange,
      service,
      routing,
      this.#route,
      this.#startedAtMs,
      this.#deadlineAtMs,
    );
    this.#selection = selection;
    this.#begin(selection, nowMs);
  }

  get wantsReport(): boolean {
    return this.#service?.readsReports === true;
  }

  get traceparent(): string | undefined {
    return this.#trace?.traceparent;
  }

  reported(report: LoadReport): void {
    this.#attempt?.reported(report, this.#context.clock.nowMs());
  }

  responseBegan(): void {
    this.headReceived();
    this.#attempt?.streamBegan();
  }

  headReceived(): void {
    if (this.#longBodyBytes > 0) this.keepsLongBody(0);
    if (this.#attempt?.firstByteAtMs === undefined)
      this.#attempt?.headReceived(this.#context.clock.nowMs());
  }

  connectionOpened(connection: MeteredConnection): void {
    this.#attempt?.connectionOpened(connection, this.#context.clock.nowMs());
  }

  connectTimedOut(): void {
    if (this.#attempt !== undefined) this.#attempt.isConnectTimeout = true;
  }

  replied(): void {
    this.#attempt?.replied(this.#context.clock.nowMs());
  }

  clientEnded(): void {
    this.#attempt?.clientEnded(this.#context.clock.nowMs());
  }

  keepsLongBody(bytes: number): boolean {
    const wantedBytes = !this.#isFinished && this.#attempt?.needsLongBody ? bytes : 0;
    this.#longBodyBytes = this.#context.longBodies.resize(this.#longBodyBytes, wantedBytes);
    return this.#longBodyBytes > 0;
  }

  needsBodyRead(): boolean {
    const exchange = this.#exchange;
    return exchange.buffer?.isPartial === true && exchange.header("content-length") === "";
  }

  keepsWaiting(): boolean {
    return this.#selection !== undefined && staysInQueue(this.#situationOf(this.#selection));
  }

  mustLeaveQueue(): boolean {
    return this.#selection !== undefined && leavesQueue(this.#situationOf(this.#selection));
  }

  refusedBy(cause: string): void {
    this.#isOfAgent = true;
    this.#refusal = parseRefusalCause(cause);
    if (this.#attempt !== undefined) this.#attempt.refusedBy = this.#refusal?.cause;
  }

  dropsResponse(status: number, header?: ResponseHeader, grpcCode?: number): boolean {
    if (!this.#retriesStatus(status, grpcCode, header)) return false;
    this.#dropped = { status: status || httpStatusOfGrpcCode(grpcCode ?? 0), grpcCode };
    return true;
  }

  attemptEnded(given: AttemptEndReason, givenStatus: number, detail: string): void {
    const dropped = this.#dropped;
    this.#dropped = undefined;
    const end = dropped === undefined ? given : "responded";
    const status = dropped?.status ?? givenStatus;
    const selection = this.#selection;
    const attempt = this.#attempt;
    if (selection === undefined || attempt === undefined) return;
    const nowMs = this.#context.clock.nowMs();
    this.#trace?.attemptEnded(end, status, nowMs);
    // The outcome is recorded before a retry, so that the retry's endpoint pick reflects it.
    const code = dropped ? dropped.grpcCode : grpcCodeOfResponse(this.#exchange, status);
    const judged = this.#outcomeOf(end, status, code, nowMs);
    const outcome = attempt.end(end, status, judged, detail, nowMs);
    const refusal = this.#refusal;
    this.#refusal = undefined;
    if (end === "responded" && dropped === undefined) {
      this.#finish(status, undefined, nowMs, outcome === "client_error" ? refusal : undefined);
      return;
    }
    if (!NOT_PROCESSED_RESULTS.has(end)) this.previousAttempts += 1;
    if (end === "connect-failed" && attempt.isConnectTimeout && this.handsOver?.()) return;
    const told = dropped ? `status ${code === undefined ? status : grpcStatusName(code)}` : detail;
    this.#attemptFailed(selection, attempt, { end, status, code, detail: told, refusal }, nowMs);
  }

  #attemptFailed(
    selection: Selection<Exchange>,
    attempt: Attempt<Exchange>,
    {
      end,
      status,
      code,
      detail,
      refusal,
    }: {
      end: AttemptEndReason;
      status: number;
      code: number | undefined;
      detail: string;
      refusal: RequestResult | undefined;
    },
    nowMs: number,
  ): void {
    const { service, load } = attempt;
    if (end === "protocol-error")
      this.#context.invalidResponses.report(service.key, load.endpoint.id, detail, nowMs);
    else if (end === "connect-failed" && load.endpoint.external)
      this.#context.invalidResponses.reportUnreachable(
        service.key,
        load.endpoint.id,
        detail,
        nowMs,
      );
    attempt.setBack(end, nowMs);
    this.#note(attempt, detail);
    if (end !== "responded" && !this.#retries(end, nowMs))
      return void this.#giveUp(end, status, nowMs, refusal);
    const result =
      end === "responded"
        ? resultOfResponse(status, code, this.#failuresAt(nowMs))
        : resultWithoutResponse(failureResponseOf(end, this.#exchange.method).reason);
    service.stats.retriedAfter(load, refusal ?? result);
    this.#begin(selection, nowMs);
  }

  /** Ends the request with an error response from the agent. */
  fail(status: number, reason: ReasonFlag, message: string, known?: RequestResult): void {
    this.#chooseErrorPage(status, reason);
    this.#exchange.reject(
      status,
      reason,
      this.isPublic ? publicErrorMessage(status, reason) : message,
    );
    this.#finish(status, reason, this.#context.clock.nowMs(), known);
  }

  respond(response: DirectResponse): void {
    const { status, reason, by } = response;
    // Public clients get a generic message, because the original names a rule or a limit of the mesh.
    const message = this.isPublic && by ? publicErrorMessage(status, reason) : response.message;
    this.#chooseErrorPage(status, reason);
    this.#exchange.respond({ ...response, message });
    const nowMs = this.#context.clock.nowMs();
    if (status < 400) this.#finish(status, undefined, nowMs, SUCCESS_RESULT);
    else this.#finish(status, reason, nowMs, by ? { outcome: "refused", cause: by } : undefined);
  }

  #chooseErrorPage(status: number, reason: ReasonFlag): void {
    const pages = this.isPublic ? this.called?.rules?.errorPages : undefined;
    if (pages !== undefined) this.#exchange.errorPage = pages(this.#exchange, status, reason);
  }

  get #handling(): RequestHandling | undefined {
    return this.#routing?.decision.handling;
  }

  /** Faults are injected per attempt, so that attempt timeouts and retries apply to them. */
  #begin(selection: Selection<Exchange>, nowMs: number): void {
    this.#attempts += 1;
    this.#prepare(selection, nowMs);
    const fault = this.#handling?.fault;
    if (fault === undefined) this.#send(selection, nowMs);
    else this.#inject(fault, selection, nowMs);
  }

  #prepare(selection: Selection<Exchange>, nowMs: number): void {
    selection.route(nowMs);
    this.#service = selection.service;
    this.#isRepeatedTrial = this.#isOfAgent = false;
    const timeoutMs = this.#handling?.attemptTimeoutMs;
    this.#attemptEndsAtMs =
      timeoutMs === undefined
        ? this.#deadlineAtMs
        : Math.min(this.#deadlineAtMs, nowMs + timeoutMs);
  }

  #wait(selection: Selection<Exchange>): void {
    const { clock } = this.#context;
    const { service, waitMs } = selection;
    const resume = (failure?: string): void => {
      const nowMs = clock.nowMs();
      // A request whose client has given up is never sent, because the client may already have repeated it.
      const isLate = nowMs >= this.#deadlineAtMs || this.#exchange.seemsAbandoned === true;
      if (this.#exchange.seemsAbandoned && this.#attempt !== undefined) {
        this.#attempts -= 1;
        this.fail(503, "UH", "503: the client left before the retry.", ABANDONED_RESULT);
        return;
      }
      if (isLate || failure !== undefined) {
        const why = `the last instance of ${service.key} was not replaced in time for this request; check the instance, or raise the timeout`;
        this.#failUnsent(service, failure ?? why);
        return;
      }
      // Route again, because a fallback may have recovered, or the replacement may belong to another subset.
      this.#prepare(selection, nowMs);
      this.#send(selection, nowMs);
    };
    service.waiting.add(clock, waitMs, { resume });
  }

  #failWithoutChoice(selection: Selection<Exchange>): void {
    const { denial, service } = selection;
    if (denial === undefined) return void this.#failUnsent(service, selection.whyEmpty());
    this.#attempts -= 1;
    this.#routing?.count("client_error", 0);
    const headers = [[REFUSED_BY_HEADER, "access"]] as const;
    this.respond({ status: 403, reason: "AD", message: `403: ${denial}.`, headers, by: "access" });
  }

  /** Ends a request whose current attempt found no endpoint. */
  #failUnsent(service: UpstreamService, why: string): void {
    service.stats.unavailable += 1;
    this.#attempts -= 1;
    this.#routing?.count("failure", 0);
    this.fail(503, "UH", `503: ${why}.`);
  }

  #inject(fault: InjectedFault, selection: Selection<Exchange>, beganAtMs: number): void {
    const { clock, random } = this.#context;
    const { delayMs, status } = drawFault(fault, this.#attemptEndsAtMs - beganAtMs, random);
    const grpcCode = grpcCodeOfFault(fault);
    const codeOfCall = this.#exchange.traffic === "grpc" ? grpcCode : undefined;
    const proceed = (): void => {
      const nowMs = clock.nowMs();
      if (status === 0) return void this.#send(selection, nowMs);
      this.#routing?.count(
        status === FAULT_TIMED_OUT ? "failure" : outcomeOfResponse(status),
        delayMs,
      );
      const isRetried =
        status === FAULT_TIMED_OUT
          ? this.#retries("timed-out", nowMs)
          : this.#retriesStatus(status, codeOfCall);
      const name = this.#routing?.decision.rule.name;
      const message = `the rule ${name} injects this fault`;
      if (isRetried) this.#begin(selection, nowMs);
      else if (status === FAULT_TIMED_OUT)
        this.fail(504, "UT", `504: the rule ${name} delays it beyond its timeout.`);
      else
        this.respond({ status, grpcCode, reason: "FI", message, headers: [], by: `rule:${name}` });
    };
    if (delayMs === 0) proceed();
    else clock.after(delayMs, proceed);
  }

  #send(selection: Selection<Exchange>, nowMs: number): void {
    const choice = selection.next(nowMs);
    if (choice === "wait") return void this.#wait(selection);
    if (choice === "fail") return void this.#failWithoutChoice(selection);
    const { service, load, target } = choice;
    const exchange = this.#exchange;
    if (this.#routing?.delegated !== undefined && !runsDelegated(choice, this.#routing.delegated))
      return void this.#failUnsent(
        service,
        `the instance ${load.endpoint.id} of ${service.key} does not apply guards, and has started during this request; retry it`,
      );
    this.#service = service;
    this.#isRepeatedTrial =
      selection.isTrial(choice, nowMs) && selection.retryAttempts > 0 && isRepeatable(exchange);
    if (this.#isRepeatedTrial && load.health.cause === "silence") {
      const leftMs = Math.min(this.#deadlineAtMs - nowMs, service.settings.requestTimeoutMs);
      this.#attemptEndsAtMs = Math.min(
        this.#attemptEndsAtMs,
        nowMs + service.health.trials.timeoutMs(load, leftMs),
      );
    }
    this.#attempt = new Attempt(selection, choice, nowMs);
    this.#trace?.attemptBegan(load.endpoint.id, target, nowMs);
    const route = this.#routeWithInternalHeaders(selection, choice);
    // A gateway is a reverse proxy, whose forwarding headers describe the visitor.
    const sent = selection.routeFor(choice, route, this.isPublic ? undefined : exchange);
    exchange.attempt(target, this.#attempt.limits, sent, this.#attemptEndsAtMs - nowMs, this);
  }

  #routeWithInternalHeaders(
    { service: { rules } }: Selection<Exchange>,
    choice: Choice,
  ): RoutedPath {
    const exchange = this.#exchange;
    const routing = this.#routing;
    const given = routing?.decision ?? this.#route ?? { path: exchange.path, strippedPrefix: "" };
    const route = withoutForgedHeaders(given, exchange, this.isPublic);
    if (routing === undefined) return route;
    const { decision, delegated } = routing;
    const client = (): string => clientAddressOf(exchange, this.#context.trustedProxies);
    return withView(route, { request: exchange, decision, rules, choice, delegated, client });
  }

  /** The Route describes the service's own responses. At a call's deadline, gRPC responds in place of a hung server. */
  #failuresAt(nowMs: number): FailureRules | undefined {
    const failures = this.#handling?.failures;
    if (failures === undefined || this.#isOfAgent) return undefined;
    const [timeoutMs, elapsedMs] = [
      this.#deadlineAtMs - this.#startedAtMs,
      nowMs - this.#startedAtMs,
    ];
    return this.#exchange.traffic === "grpc" && isDeadlineOver(timeoutMs, elapsedMs)
      ? undefined
      : failures;
  }

  #outcomeOf(
    end: AttemptEndReason,
    status: number,
    grpcCode: number | undefined,
    nowMs: number,
  ): AttemptOutcome {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#exchange;
    if (this.#attempt?.connection?.isProtocolMismatch) return "failure";
    if (mayBeDeadlineMiss(end, status) && this.#exchange.isDelayed) return "cancelled";
    if (end === "responded") return outcomeOfResponse(status, grpcCode, this.#failuresAt(nowMs));
    return outcomeWithoutResponse(end, timeoutMs, nowMs - this.#startedAtMs);
  }

  #retries(end: AttemptEndReason, nowMs: number): boolean {
    const selection = this.#selection;
    return selection !== undefined && tryAcquireRetry(this.#situationOf(selection), end, nowMs);
  }

  #retriesStatus(status: number, grpcCode: number | undefined, header?: ResponseHeader): boolean {
    const [selection, handling] = [this.#selection, this.#handling];
    const nowMs = this.#context.clock.nowMs();
    const isFailure = outcomeOfResponse(status, grpcCode, this.#failuresAt(nowMs)) === "failure";
    const isListed =
      (isFailure && this.#isRepeatedTrial) || listsStatus(handling?.retries?.on, status, grpcCode);
    // An instance's agent reports a connection that has broken behind it as UNAVAILABLE.
    const mayBeBroken = grpcCode === GRPC_UNAVAILABLE && handling?.isSafeToRepeat === true;
    if (selection === undefined || !(isListed || mayBeBroken || selection.detour)) return false;
    const asksBackup = !isListed && isFailure && this.#asksBackup(selection, nowMs);
    if (!isListed && !mayBeBroken && !asksBackup) return false;
    if (header !== undefined) obeyRetryHeaders(selection, header, nowMs);
    if (!this.#retries("responded", nowMs)) return false;
    if (asksBackup) selection.divert(nowMs);
    return true;
  }

  #asksBackup(selection: Selection<Exchange>, nowMs: number): boolean {
    const attempt = this.#attempt;
    return attempt?.isWatched === true && !attempt.refusedBy && selection.asksBackup(nowMs);
  }

  #situationOf(selection: Selection<Exchange>): RetrySituation {
    return {
      selection,
      attempt: this.#attempt,
      attempts: this.#attempts,
      startedAtMs: this.#startedAtMs,
      attemptEndsAtMs: this.#attemptEndsAtMs,
      deadlineAtMs: this.#deadlineAtMs,
    };
  }

  #note({ load, choice: { target } }: Attempt<Exchange>, detail: string): void {
    if (this.#attempts > MAX_DESCRIBED_ATTEMPTS) return;
    const address = formatAddress(target.address, target.port);
    const where = load.endpoint.external ? address : `${load.endpoint.id} at ${address}`;
    this.#history += `${this.#history === "" ? "" : "; "}${where}: ${detail}`;
  }

  /** @param refusal set if the endpoint's agent refused, which a TCP client sees as a failed connection */
  #giveUp(end: FailedAttemptEnd, status: number, nowMs: number, refusal?: RequestResult): void {
    const failure = failureResponseOf(end, this.#exchange.method);
    // A connection that this agent closed on purpose counts as a success.
    const wasCut = this.#attempt?.connection !== undefined && this.#attempt.wasCut;
    if (failure.status === 0)
      return void this.#finish(status, failure.reason, nowMs, wasCut ? SUCCESS_RESULT : undefined);
    const outside = this.#route === undefined ? this.#exchange.host : undefined;
    const portless = end === "connect-failed" ? this.#selection?.groups?.whyPortless() : undefined;
    const story = {
      method: this.#exchange.method,
      attempts: this.#attempts,
      history: portless ? `${portless}; ${this.#history}` : this.#history,
      outside,
      isExternal: this.#service?.externalAccess !== undefined,
      isDenied: refusal?.cause === "access",
    };
    this.fail(
      failure.status,
      failure.reason,
      describeFailedRequest(end, story, this.#routing?.decision),
      refusal,
    );
  }

  /** @param known the result, if it cannot be derived from the status */
  #finish(
    status: number,
    reason: ReasonFlag | undefined,
    nowMs: number,
    known?: RequestResult,
  ): void {
    this.#context.ended();
    this.#isFinished = true;
    this.#exchange.buffer?.close();
    if (this.#longBodyBytes > 0) this.keepsLongBody(0);
    this.#trace?.ended(status, reason, nowMs);
    const attempt = this.#attempt;
    const result = attempt?.isEndOfStream ? SUCCESS_RESULT : known;
    recordSentRequest(this.#context, this.#exchange, {
      status,
      reason,
      known: attempt?.connection?.isProtocolMismatch ? PROTOCOL_MISMATCH_RESULT : result,
      failures: this.#failuresAt(nowMs),
      route: this.#route,
      called: this.called,
      chosen: this.#service,
      decision: this.#routing?.decision,
      endpointId: attempt?.load.endpoint.id,
      attempts: this.#attempts,
      isPublic: this.isPublic,
      durationMs: nowMs - this.#startedAtMs,
      latencyMs: attempt?.requestLatencyMs(nowMs) ?? nowMs - this.#startedAtMs,
    });
  }
}
