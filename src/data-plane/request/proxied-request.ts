import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import type { LoadReport } from "../../core/balancing/load-report.ts";
import { hash32 } from "../../core/model/hash.ts";
import { formatAddress } from "../../core/model/instance.ts";
import { type ServiceKey, serviceKey } from "../../core/model/names.ts";
import type { Outcome } from "../../core/model/outcome.ts";
import type { Random } from "../../core/model/random.ts";
import { type AttemptEnd, outcomeOfAttempt } from "../../core/resilience/outcome.ts";
import type { RouteMatch } from "../../core/routing/match.ts";
import type { Clock } from "../../ports/clock.ts";
import type { AttemptListener, Exchange, ReasonFlag } from "../../ports/exchange.ts";
import type { AccessLog } from "../telemetry/access-log.ts";
import type { RequestTrace, Tracing } from "../telemetry/request-trace.ts";
import type { Ejections, Suspect } from "../upstream/ejections.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { affinityKey } from "./affinity-key.ts";
import type { TrustedProxies } from "./client-address.ts";
import type { Sessions } from "./sessions.ts";

/** Shared by all requests of an agent. */
export interface ProxiedRequestContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly accessLog: AccessLog;
  readonly ejections: Ejections;
  /** Proxies whose X-Forwarded-For is trusted. */
  readonly trustedProxies: TrustedProxies;
  /** Keeps clients at their endpoints, if the service's policy says so. */
  readonly sessions: Sessions | undefined;
  /** Writes spans of requests; `undefined` while that is off. */
  readonly tracing: Tracing | undefined;
  /** Called exactly once per request, at its end. */
  ended(): void;
}

const NOTHING_TRIED: readonly EndpointLoad[] = [];

/**
 * Attempts of one request whose connects all fail. Each of them ejects an endpoint, so that later requests skip it; after ten
 * in a row the service is down rather than some of its machines.
 */
const MAX_CONNECT_ATTEMPTS = 10;

/** Methods that are safe to repeat. Source: RFC 9110, 9.2.2. */
const IDEMPOTENT: ReadonlySet<string> = new Set([
  "GET",
  "HEAD",
  "OPTIONS",
  "TRACE",
  "PUT",
  "DELETE",
]);

/** Ends that guarantee that the endpoint has not started to process the request. */
const NOT_PROCESSED: ReadonlySet<AttemptEnd> = new Set(["connect-failed", "pool-full", "refused"]);

/** Ends after which the endpoint's machine may be gone, or only slower than the client's patience. */
const MAYBE_DEAD: ReadonlySet<AttemptEnd> = new Set([
  "connect-failed",
  "pool-full",
  "timed-out",
  "client-gone",
]);

/**
 * An endpoint that has requests and answers none for this long may be gone: on open connections, nothing else shows it
 * before the first request times out.
 */
const MAX_SILENCE_MS = 2_000;

/** Timers may fire this much before their time. */
const TIMER_JITTER_MS = 5;

/** One request through the agent, with all of its attempts. */
export class ProxiedRequest implements AttemptListener {
  readonly #context: ProxiedRequestContext;
  readonly #exchange: Exchange;
  readonly #startedAtMs: number;
  readonly #route: RouteMatch | undefined;
  readonly #trace: RequestTrace | undefined;
  #service: UpstreamService | undefined;
  #deadlineAtMs = 0;
  #affinity = 0;
  /** The endpoint of the client's session. */
  #home: EndpointLoad | undefined;
  #load: EndpointLoad | undefined;
  #attemptAtMs = 0;
  /** When the response began, for attempts that report it. */
  #respondedAtMs: number | undefined;
  #firstByteAtMs: number | undefined;
  #attempts = 0;
  #tried: EndpointLoad[] | undefined;
  /** Describes the failed attempts, for the error message. */
  #history = "";

  /** @param route `undefined` for a request that matches no route. */
  constructor(
    context: ProxiedRequestContext,
    exchange: Exchange,
    route: RouteMatch | undefined,
    nowMs: number,
  ) {
    this.#context = context;
    this.#exchange = exchange;
    this.#route = route;
    this.#startedAtMs = nowMs;
    this.#trace = context.tracing?.begin(exchange, "client", nowMs);
    if (this.#trace !== undefined) this.#trace.service = this.#serviceKey();
  }

  /** Starts the first attempt. @param nowMs saves reading the clock, which costs more than a pick. */
  start(service: UpstreamService, nowMs: number): void {
    this.#service = service;
    // The deadline covers all attempts.
    this.#deadlineAtMs = nowMs + (this.#exchange.timeoutMs ?? service.settings.requestTimeoutMs);
    // Only requests add to the retry budget; retries do not.
    service.retryBudget.deposit(nowMs);
    if (service.isHashing) {
      const { trustedProxies } = this.#context;
      this.#affinity = hash32(affinityKey(this.#exchange, service.settings.hashOn, trustedProxies));
    }
    const { session } = service.settings;
    if (session !== undefined) {
      this.#home = this.#context.sessions?.endpointOf(this.#exchange, service, session);
    }
    this.#send(service, nowMs);
  }

  get wantsReport(): boolean {
    return this.#service?.readsReports === true;
  }

  get traceparent(): string | undefined {
    return this.#trace?.traceparent;
  }

  reported(report: LoadReport): void {
    if (this.#load === undefined) return;
    this.#service?.reported(this.#load, report, this.#context.clock.nowMs());
  }

  responseBegan(): void {
    this.headReceived();
    this.#respondedAtMs = this.#firstByteAtMs;
  }

  headReceived(): void {
    if (this.#firstByteAtMs !== undefined || this.#load === undefined) return;
    this.#firstByteAtMs = this.#context.clock.nowMs();
    this.#load.heardAtMs = this.#firstByteAtMs;
    this.#load.unanswered = 0;
  }

  attemptEnded(end: AttemptEnd, status: number, detail: string): void {
    const service = this.#service;
    const load = this.#load;
    if (service === undefined || load === undefined) return;
    const nowMs = this.#context.clock.nowMs();
    this.#trace?.attemptEnded(end, status, nowMs);
    // Recorded before a retry, so that its pick takes it into account.
    const { traffic, timeoutMs = Number.POSITIVE_INFINITY } = this.#exchange;
    const outcome = outcomeOfAttempt(end, status, timeoutMs, nowMs - this.#startedAtMs);
    service.end(load, outcome, this.#attemptAtMs, nowMs, this.#respondedAtMs, this.#firstByteAtMs);
    if (end === "responded") {
      if (load.ejection !== undefined) {
        this.#context.ejections.answered({ service, load, traffic }, this.#attemptAtMs);
      }
      this.#finish(status, undefined, nowMs);
      return;
    }
    this.#judge({ service, load, traffic }, end, outcome, detail, nowMs);
    this.#note(load, service, detail);
    if (this.#retries(end, service, nowMs)) this.#send(service, nowMs);
    else this.#giveUp(end, status, nowMs);
  }

  /** Ends the request with an error response from the agent. */
  fail(status: number, reason: ReasonFlag, message: string): void {
    this.#exchange.reject(status, reason, message);
    this.#finish(status, reason, this.#context.clock.nowMs());
  }

  #send(service: UpstreamService, nowMs: number): void {
    const load = this.#choose(service, nowMs);
    const target = load && service.targetOf(load.endpoint, this.#exchange.traffic);
    if (load === undefined || target === undefined) {
      service.stats.unavailable += 1;
      this.fail(503, "UH", `503: ${service.whyEmpty()}.`);
      return;
    }
    // Counted before connecting, so that concurrent picks see it.
    this.#load = load;
    this.#attempts += 1;
    this.#attemptAtMs = nowMs;
    this.#respondedAtMs = undefined;
    this.#firstByteAtMs = undefined;
    service.begin(load, nowMs);
    this.#trace?.attemptBegan(load.endpoint.id, target, nowMs);
    const { traffic } = this.#exchange;
    // A TCP connection tests its endpoint by itself.
    if (nowMs - load.heardAtMs > MAX_SILENCE_MS && traffic !== "tcp") {
      this.#context.ejections.suspected({ service, load, traffic });
    }
    const timeoutMs = this.#deadlineAtMs - nowMs;
    const route = this.#route ?? { path: this.#exchange.path, strippedPrefix: "" };
    this.#exchange.attempt(target, service.limitsFor(load), route, timeoutMs, this);
  }

  /** Each attempt picks anew, because health and load change. */
  #choose(service: UpstreamService, nowMs: number): EndpointLoad | undefined {
    if (this.#home !== undefined && this.#tried === undefined) return this.#home;
    const { random, sessions } = this.#context;
    const load = service.pick(nowMs, random, this.#affinity, this.#tried ?? NOTHING_TRIED);
    const { session } = service.settings;
    if (session !== undefined && load !== undefined) {
      sessions?.begin(this.#exchange, service, session, load);
    }
    return load;
  }

  /** Whether to retry: the method, the body, the deadline and the budget must allow it. */
  #retries(end: FailedEnd, service: UpstreamService, nowMs: number): boolean {
    if (!this.#isSafeAfter(end) || !this.#exchange.canReplay) return false;
    if (nowMs >= this.#deadlineAtMs) return false;
    if (!this.#hasAttempts(end, service)) return false;
    // Unprocessed requests cost no budget, because their retries add no load: one dead instance of three would
    // use it up.
    if (!NOT_PROCESSED.has(end) && !service.retryBudget.tryWithdraw(nowMs)) {
      service.stats.retriesRefused += 1;
      return false;
    }
    service.stats.retries += 1;
    return true;
  }

  /** Reports an attempt that may have failed because the endpoint's machine is gone. */
  #judge(suspect: Suspect, end: FailedEnd, outcome: Outcome, detail: string, nowMs: number): void {
    const { ejections } = this.#context;
    const hadTime = nowMs + TIMER_JITTER_MS < this.#deadlineAtMs;
    if (end === "connect-failed" && hadTime) ejections.connectFailed(suspect, detail);
    else if (outcome === "failure" && MAYBE_DEAD.has(end)) ejections.suspected(suspect);
  }

  /** An endpoint that cannot be connected uses up no attempt while others are left. */
  #hasAttempts(end: FailedEnd, service: UpstreamService): boolean {
    const { retryAttempts } = service.settings;
    if (this.#attempts <= retryAttempts) return true;
    if (end !== "connect-failed" || retryAttempts === 0) return false;
    return this.#attempts < MAX_CONNECT_ATTEMPTS && service.hasUntried(this.#tried ?? []);
  }

  #isSafeAfter(end: FailedEnd): boolean {
    if (NOT_PROCESSED.has(end)) return true;
    return end === "reset" && IDEMPOTENT.has(this.#exchange.method);
  }

  #note(load: EndpointLoad, service: UpstreamService, detail: string): void {
    this.#tried ??= [];
    this.#tried.push(load);
    const port = service.targetOf(load.endpoint, this.#exchange.traffic)?.port ?? 0;
    const where = `${load.endpoint.id} at ${formatAddress(load.endpoint.address, port)}`;
    this.#history += `${this.#history === "" ? "" : "; "}${where}: ${detail}`;
  }

  #giveUp(end: FailedEnd, status: number, nowMs: number): void {
    const failure = FAILURES[end];
    if (failure.status === 0) {
      this.#finish(status, failure.reason, nowMs);
      return;
    }
    const tried = this.#attempts === 1 ? "" : ` after ${this.#attempts} attempts`;
    const message = `${failure.status}: ${failure.what}${tried}: ${this.#history}. ${failure.advice}`;
    this.fail(failure.status, failure.reason, message);
  }

  #finish(status: number, reason: ReasonFlag | undefined, nowMs: number): void {
    this.#context.ended();
    this.#trace?.ended(status, reason, nowMs);
    const { accessLog } = this.#context;
    if (!accessLog.wants(status, reason)) return;
    const { method, host, path, bytesRelayed } = this.#exchange;
    accessLog.record({
      isInbound: false,
      method,
      host,
      path,
      service: this.#serviceKey(),
      endpoint: this.#load?.endpoint.id,
      status,
      bytes: bytesRelayed,
      durationMs: nowMs - this.#startedAtMs,
      attempts: this.#attempts,
      reason,
      traceparent: this.#exchange.header("traceparent"),
    });
  }

  #serviceKey(): ServiceKey | undefined {
    if (this.#route === undefined) return undefined;
    return serviceKey(this.#route.namespace, this.#route.service);
  }
}

/** Every end without a complete response. */
type FailedEnd = Exclude<AttemptEnd, "responded">;

interface Failure {
  /** Status of the error response; 0 when the client has left or already got a response. */
  readonly status: number;
  readonly reason: ReasonFlag;
  readonly what: string;
  readonly advice: string;
}

/** Error responses by the end of the last attempt. */
export const FAILURES: Readonly<Record<FailedEnd, Failure>> = {
  "connect-failed": {
    status: 502,
    reason: "UF",
    what: "no connection to an endpoint",
    advice: "Check that the instance runs and listens on its registered port.",
  },
  "pool-full": {
    status: 503,
    reason: "UO",
    what: "no connection to an endpoint is free",
    advice: "Raise pool.maxConnectionsPerEndpoint, or start more instances.",
  },
  refused: {
    status: 503,
    reason: "UR",
    what: "the endpoint accepted no more requests",
    advice: "Start more instances, or retry.",
  },
  reset: {
    status: 502,
    reason: "UR",
    what: "the endpoint closed the connection without a response",
    advice: "The request may have been carried out; see the instance's log.",
  },
  "timed-out": {
    status: 504,
    reason: "UT",
    what: "the endpoint did not answer in time",
    advice: "Look at the instance, or raise the service's timeout.",
  },
  "protocol-error": {
    status: 502,
    reason: "UP",
    what: "the endpoint's response is not valid",
    advice: "Check that the instance speaks on this port what it was registered with.",
  },
  "client-slow": {
    status: 408,
    reason: "DT",
    what: "the request's body did not arrive in time",
    advice: "Send it faster, or raise the service's timeout.",
  },
  "client-invalid": {
    status: 400,
    reason: "BR",
    what: "the request's body is not valid",
    advice: "Look at the program that sent it, and at the proxies before this one.",
  },
  "too-large": {
    status: 431,
    reason: "BR",
    what: "the request's headers are too large for the endpoint",
    advice: "Send less metadata, or raise the limit of the instance's server.",
  },
  truncated: { status: 0, reason: "UR", what: "", advice: "" },
  "client-gone": { status: 0, reason: "DC", what: "", advice: "" },
};
