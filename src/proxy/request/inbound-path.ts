import type { ServerLoadReport } from "../../balancing/core/load-report.ts";
import { ServerLoadMeter } from "../../balancing/core/served-load.ts";
import { LOOPBACK } from "../../client/own-address.ts";
import { combineMessageChanges } from "../../routing/core/message-changes.ts";
import { operationOf } from "../../routing/core/operation.ts";
import { handlingOnArrival } from "../../routing/core/rule-choice.ts";
import type { RequestHandling } from "../../routing/core/service-rules.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { REFUSED_BY_HEADER, type RequestResult } from "../../shared/core/request-outcome.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { InboundCounter } from "../../telemetry/core/served-counter.ts";
import { outcomeOfResponse } from "../core/outcome.ts";
import type {
  AttemptLimits,
  AttemptListener,
  DirectResponse,
  Exchange,
  ExchangeHandler,
  RejectedRequest,
} from "../exchange.ts";
import type { FilterChain } from "../filters/filter-chain.ts";
import type { ForeignAdmission } from "../foreign-requests.ts";
import type { InboundInstance } from "../inbound-address.ts";
import { InboundLimiter } from "../limits/inbound-limiter.ts";
import type { AccessLog } from "../telemetry/access-log.ts";
import { accessRecordFields } from "../telemetry/access-record.ts";
import { InvalidResponseLog } from "../telemetry/invalid-responses.ts";
import { classifyRequestResult } from "../telemetry/request-result.ts";
import type { Tracer } from "../telemetry/request-trace.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { AccessGate, AdmittedRequest } from "./access-gate.ts";
import { TrustedProxies } from "./client-address.ts";
import { callerOf, InboundGuards } from "./inbound-guards.ts";
import {
  type InboundEnd,
  InboundRequest,
  type InboundRequestContext,
  type OpenRequest,
} from "./inbound-request.ts";
import { isFromGateway, WITHOUT_INTERNAL_HEADERS } from "./internal-headers.ts";
import { restoreForwardedFor } from "./original-forwarded-for.ts";
import { ProgramTargets } from "./program-targets.ts";
import { inboundErrorMessage } from "./refusals.ts";
import { DEFAULT_MAX_IN_FLIGHT } from "./request-path.ts";

export interface InboundPathOptions {
  readonly clock: Clock;
  readonly accessLog: AccessLog;
  readonly connectTimeoutMs: number;
  /** Default: no service has limits or a Route. */
  readonly settingsOf?: (
    service: ServiceKey,
  ) => Partial<Pick<UpstreamService, "limits" | "rules">> | undefined;
  /** Runs the filters of guards. Default: requests that need a filter are rejected. */
  readonly filters?: FilterChain | undefined;
  /** Default: no proxy is trusted. */
  readonly trustedProxies?: () => TrustedProxies;
  /** Logs the causes of invalid responses. Default: no logging. */
  readonly log?: Log | undefined;
  /** Default: no tracing. */
  readonly tracing?: Tracer | undefined;
}

/** The timeout is long because callers have their own timeouts, which also abort the inbound request. */
const IDLE_TIMEOUT_MS = 3_600_000;

/**
 * Above this request rate, responses within `SAME_REPORT_MS` share one load report. Encoding and parsing a report costs
 * a tenth as much as proxying a request, and a new report would be no fresher on arrival.
 */
const BUSY_PER_SECOND = 1_000;
const SAME_REPORT_MS = 2;

/** The response to a shed request. It is not marked "not sent", because callers would eject the instance. */
const SHED: DirectResponse = {
  status: 503,
  reason: "UO",
  // The message names no internals, because it may reach a gateway's public clients.
  message: "503: the instance is overloaded. Retry later.",
  headers: [[REFUSED_BY_HEADER, "overload"]],
  by: "overload",
};

/**
 * Forwards requests from other machines to one local instance, and reports the instance's total load, which no single
 * client knows. The callers' agents handle timeouts, retries and failover.
 */
export class InboundRequestHandler implements ExchangeHandler, InboundRequestContext {
  readonly program: InboundInstance;
  limits: AttemptLimits;
  readonly clock: Clock;
  readonly accessLog: AccessLog;
  readonly served: ServerLoadMeter;
  /** Traffic counters that are reported to the control plane. */
  readonly counter = new InboundCounter();
  readonly tracing: Tracer | undefined;
  readonly invalidResponses: InvalidResponseLog;
  /** Not a Set, whose discarded tables would keep ended requests alive until a full collection. */
  readonly openRequests: OpenRequest[] = [];
  readonly #gate: AccessGate | undefined;
  readonly #foreign: ForeignAdmission | undefined;
  readonly #guards: InboundGuards | undefined;
  readonly #limiter: InboundLimiter;
  readonly #settings: () => ReturnType<NonNullable<InboundPathOptions["settingsOf"]>>;
  readonly #hiddenProxies: TrustedProxies | undefined;
  #targets: ProgramTargets;
  #lastReport: ServerLoadReport | undefined;
  #reportedAtMs = 0;

  /**
   * @param program the instance, with only the port on which its program listens
   * @param gate enforces the access rules. Default: all callers are allowed.
   * @param foreign drains the callers from other regions. Default: such callers are rejected.
   */
  constructor(
    program: InboundInstance,
    options: InboundPathOptions,
    gate?: AccessGate,
    foreign?: ForeignAdmission,
  ) {
    const { clock, accessLog, connectTimeoutMs, tracing } = options;
    this.program = program;
    if (program.hiddenProxyNetwork !== undefined)
      this.#hiddenProxies = new TrustedProxies([program.hiddenProxyNetwork]);
    this.#gate = gate;
    this.#foreign = foreign;
    this.clock = clock;
    const service = serviceKey(program.instance.namespace, program.instance.service);
    this.#settings = () => options.settingsOf?.(service);
    this.#limiter = new InboundLimiter(
      () => this.#settings()?.limits,
      this,
      clock,
      options.trustedProxies,
    );
    this.invalidResponses = new InvalidResponseLog(options.log);
    this.accessLog = accessLog;
    this.tracing = tracing;
    this.served = new ServerLoadMeter(clock.nowMs());
    this.limits = {
      connectTimeoutMs,
      idleTimeoutMs: IDLE_TIMEOUT_MS,
      maxConnectionsPerEndpoint: DEFAULT_MAX_IN_FLIGHT,
    };
    this.#targets = new ProgramTargets(program, program.programHost ?? LOOPBACK, clock);
    if (gate === undefined || this.#targets.isTcp) return;
    this.#guards = new InboundGuards(program, gate, options.filters, {
      passed: (admitted) => this.#limiter.admit(admitted.exchange, admitted),
      refused: (admitted, response) => this.refuse(admitted.exchange, response, admitted),
      outdated: (admitted, message) => {
        this.#release(admitted);
        this.#rejectUnsent(admitted.exchange, message);
      },
    });
  }

  /** @param host the address on which the program listens */
  setProgramHost(host: string): void {
    this.#targets = new ProgramTargets(this.program, host, this.clock);
  }

  setConnectTimeout(connectTimeoutMs: number): void {
    this.limits = { ...this.limits, connectTimeoutMs };
  }

  handle(exchange: Exchange): void {
    const gate = this.#gate;
    // A tunnel to an HTTP port would let a caller claim any identity.
    if (exchange.traffic === "tcp" && !this.#targets.isTcp)
      exchange.reject(405, "BR", `This is the port of ${this.program.key}, and no proxy.`);
    else if (exchange.isShed) this.#respond(exchange, SHED);
    else if (gate === undefined) this.#limiter.admit(exchange, undefined);
    else if (gate.isReady) this.#admit(exchange, gate);
    else gate.whenReady(() => this.#admit(exchange, gate));
  }

  rejected(request: RejectedRequest): void {
    this.accessLog.rejected(request, true);
  }

  #admit(exchange: Exchange, gate: AccessGate): void {
    if (!gate.isReady) {
      const message = `503: the access rules of ${gate.service} are not known yet. Check that its agent reaches the control plane.`;
      this.#rejectUnsent(exchange, message);
      return;
    }
    const admission = gate.admit(exchange);
    if ("target" in admission) this.#admitUnlessDrained(admission, gate);
    else {
      const message = `403: ${admission.refusal}.`;
      const response: DirectResponse = {
        status: 403,
        reason: "AD",
        message,
        headers: [],
        by: "access",
      };
      this.refuse(exchange, response, undefined);
    }
  }

  #admitUnlessDrained(admitted: AdmittedRequest, gate: AccessGate): void {
    const { exchange } = admitted;
    if (exchange.caller?.foreign === undefined || this.#foreign?.admit()) {
      const mayBeGuarded = gate.guardedRules !== undefined || Boolean(exchange.view);
      if (mayBeGuarded && this.#guards !== undefined) this.#guards.check(admitted);
      else this.#limiter.admit(exchange, admitted);
      return;
    }
    gate.ended(admitted);
    const message = `503: ${this.program.key} is draining, and accepts no more requests from other regions.`;
    this.#rejectUnsent(exchange, message);
  }

  #rejectUnsent(exchange: Exchange, message: string): void {
    const told = inboundErrorMessage(exchange, { status: 503, reason: "UH", message });
    exchange.reject(503, "UH", told, "not-sent");
    this.record(exchange, { status: 503, reason: "UH" });
  }

  #release(admitted: AdmittedRequest): void {
    this.#gate?.ended(admitted);
    if (admitted.exchange.caller?.foreign !== undefined) this.#foreign?.ended();
  }

  refuse(
    exchange: Exchange,
    response: DirectResponse,
    admitted: AdmittedRequest | undefined,
  ): void {
    const { headers, by = "" } = response;
    const message = inboundErrorMessage(exchange, response);
    if (admitted !== undefined) this.#release(admitted);
    this.#respond(exchange, {
      ...response,
      message,
      headers: [...headers, [REFUSED_BY_HEADER, by]],
    });
  }

  #respond(exchange: Exchange, response: DirectResponse): void {
    exchange.respond(response);
    this.record(exchange, response);
  }

  get inFlight(): number {
    return this.openRequests.length;
  }

  send(exchange: Exchange, admitted: AdmittedRequest | undefined): void {
    const request = new InboundRequest(this, exchange, admitted);
    request.index = this.openRequests.push(request) - 1;
    if (this.inFlight > DEFAULT_MAX_IN_FLIGHT) {
      request.attemptEnded("pool-full", 0, `${DEFAULT_MAX_IN_FLIGHT} requests are in flight`);
      return;
    }
    request.sendTo(this.#targets.of(exchange));
  }

  attempt(
    plain: AttemptTarget,
    exchange: Exchange,
    admitted: AdmittedRequest | undefined,
    request: AttemptListener,
  ): void {
    const tls = this.program.isStandIn ? this.#gate?.backendTls : undefined;
    const target = tls === undefined ? plain : { ...plain, tls };
    const restored = this.#hiddenProxies && restoreForwardedFor(exchange, this.#hiddenProxies);
    let changes = combineMessageChanges(restored, admitted?.changes);
    if (exchange.hasPublicMark && !isFromGateway(exchange))
      changes = combineMessageChanges(changes, WITHOUT_INTERNAL_HEADERS);
    const route = { path: admitted?.target ?? exchange.path, strippedPrefix: "", changes };
    exchange.attempt(target, this.limits, route, Number.POSITIVE_INFINITY, request);
  }

  /** Always resolves with `undefined`, so that the inbound path refuses tunnels. */
  protocolOf(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  ended(request: OpenRequest, admitted: AdmittedRequest | undefined): void {
    if (admitted !== undefined) this.#release(admitted);
    const last = this.openRequests.pop();
    if (last !== undefined && last !== request) {
      last.index = request.index;
      this.openRequests[last.index] = last;
    }
    this.#limiter.slotFreed();
  }

  /** Returns how the service's Route treats a request; `undefined` without a Route. */
  handlingOf(exchange: Exchange): RequestHandling | undefined {
    const rules = this.#settings()?.rules;
    return rules && handlingOnArrival(rules, exchange, exchange.path, () => callerOf(exchange));
  }

  record(exchange: Exchange, end: InboundEnd): void {
    const { status, reason, by, durationMs = 0, latencyMs, known, failures } = end;
    const { accessLog, program, counter } = this;
    const result: RequestResult =
      by === undefined
        ? (known ?? classifyRequestResult(exchange, status, reason, durationMs, failures))
        : { outcome: "refused", cause: by };
    const operation = operationOf(exchange.traffic, exchange.method, exchange.path);
    counter.requests.add(operation, "", result, latencyMs ?? durationMs);
    if (!accessLog.wants(result.outcome, reason)) return;
    const { namespace, service, id } = program.instance;
    accessLog.record({
      ...accessRecordFields(exchange, result),
      isInbound: true,
      endpoint: id,
      status,
      durationMs,
      attempts: 1,
      reason,
      service: serviceKey(namespace, service),
      clientAddress: exchange.clientAddress || undefined,
      caller: exchange.caller?.id || undefined,
      operation: operation || undefined,
    });
  }

  /** Returns the instance's load report. An arrow function, so that all requests can share it. */
  readonly report = (status: number, isStream = false): ServerLoadReport => {
    const nowMs = this.clock.nowMs();
    const last = this.#lastReport;
    const isBusy = last !== undefined && last.requestsPerSecond >= BUSY_PER_SECOND;
    if (isBusy && status < 400 && nowMs - this.#reportedAtMs < SAME_REPORT_MS) return last;
    this.#reportedAtMs = nowMs;
    this.#lastReport = this.served.report(nowMs, outcomeOfResponse(status), isStream);
    return this.#lastReport;
  };
}
