import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LoadReport } from "../../balancing/core/load-report.ts";
import { drawFault, FAULT_TIMED_OUT, type InjectedFault } from "../../routing/core/fault.ts";
import type { ServiceMatch } from "../../routing/core/match.ts";
import { portNameFor } from "../../routing/core/port-choice.ts";
import { pinnedPoolKey } from "../../routing/core/same-place.ts";
import type { RequestHandling } from "../../routing/core/service-rules.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { mix32 } from "../../shared/core/hash.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import {
  PROTOCOL_MISMATCH_RESULT,
  parseRefusalCause,
  type RequestResult,
  SUCCESS_RESULT,
} from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { closeReasonOf, type MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import { type AttemptEndReason, outcomeOfAttempt, outcomeOfHttpStatus } from "../core/outcome.ts";
import { publicErrorMessage } from "../core/public-request.ts";
import type { AttemptListener, DirectResponse, Exchange, ReasonFlag } from "../exchange.ts";
import { RequestFailover } from "../failover/request-failover.ts";
import type { ForeignChoice } from "../failover/service-failover.ts";
import type { InvalidResponseLog } from "../telemetry/invalid-responses.ts";
import type { RequestTrace, Tracer } from "../telemetry/request-trace.ts";
import {
  type AttemptVerdict,
  mayBeDeadlineMiss,
  TIMER_JITTER_MS,
  verdictOnAbandoned,
  verdictOnConnection,
  verdictOnFailure,
} from "../upstream/attempt-verdict.ts";
import { usableInstance, whyNoDestination } from "../upstream/destination.ts";
import type { SuspectEndpoint, UnreachableEjector } from "../upstream/ejections.ts";
import type { EndpointBalancer } from "../upstream/endpoint-choice.ts";
import type { EndpointPauses } from "../upstream/endpoint-pauses.ts";
import { requestTimeoutOf } from "../upstream/service-settings.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { explainUnroutable } from "../upstream/why-empty.ts";
import type { AffinityKeys } from "./affinity-key.ts";
import {
  describeFailedRequest,
  FAILURE_RESPONSES,
  type FailedAttemptEnd,
  MAX_DESCRIBED_ATTEMPTS,
  MAYBE_DOWN_RESULTS,
  SUSPECT_SILENCE_MS,
} from "./failures.ts";
import { recordSentRequest, type SentRequestContext } from "./record-sent.ts";
import type { RequestRouting } from "./request-routing.ts";
import {
  escapesForeignDrain,
  type RetrySituation,
  staysInQueue,
  tryAcquireRetry,
} from "./retry-decision.ts";
import type { SessionAffinity } from "./sessions.ts";

/** The dependencies that all requests of an agent share. */
export interface ProxiedRequestContext extends SentRequestContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly ejections: UnreachableEjector;
  readonly pauses: EndpointPauses;
  readonly keys: AffinityKeys;
  readonly invalidResponses: InvalidResponseLog;
  /** Session affinity, used if the service's policy enables it. */
  readonly sessions: SessionAffinity | undefined;
  /** `undefined` if tracing is off. */
  readonly tracing: Tracer | undefined;
  /** Called exactly once per request, at its end. */
  ended(): void;
}

/**
 * The pause after which a held request looks for an endpoint again. It grows with the number of held requests. That
 * limits the checks to about 5,000 per second, and spares the new instance from receiving all requests at once.
 */
const HOLD_PAUSE = { minMs: 50, perRequestMs: 0.2 };

const NOTHING_TRIED: readonly EndpointLoad[] = [];

/** One request through the agent, with all of its attempts. */
export class ProxiedRequest implements AttemptListener {
  /** Whether the client is outside the mesh. If so, errors omit instance names and addresses. */
  isPublic = false;
  /** The service that the client addressed, once resolved. Unset for hosts outside the mesh, which are not counted. */
  called: UpstreamService | undefined;
  readonly #context: ProxiedRequestContext;
  readonly #exchange: Exchange;
  readonly #startedAtMs: number;
  readonly #route: ServiceMatch | undefined;
  readonly #trace: RequestTrace | undefined;
  #service: UpstreamService | undefined;
  #routing: RequestRouting<Exchange> | undefined;
  /** Set if the service is imported or may fail over. */
  #failover: RequestFailover | undefined;
  /** The candidate endpoints for the current attempt; `undefined` means all endpoints. */
  #choice: EndpointBalancer | undefined;
  /** The status of the response that was dropped for a retry, or 0. */
  #droppedStatus = 0;
  #deadlineAtMs = 0;
  #attemptEndsAtMs = 0;
  /** The endpoint to which the client's sticky session is bound. */
  #home: EndpointLoad | undefined;
  #load: EndpointLoad | undefined;
  #attemptAtMs = 0;
  /** When the response began, for attempts that report it. */
  #respondedAtMs: number | undefined;
  #firstByteAtMs: number | undefined;
  /** Set if the endpoint's agent refused the current attempt. */
  #refusal: RequestResult | undefined;
  #connection: MeteredConnection | undefined;
  /** Whether the open attempt was already counted as a failure, because the endpoint did not reply. */
  #wasSilent = false;
  #attempts = 0;
  #tried: EndpointLoad[] | undefined;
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
    if (this.#trace && route) this.#trace.service = serviceKey(route.namespace, route.service);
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
    // Only requests add to the retry budget; retries do not.
    service.retryBudget.deposit(nowMs);
    const { session } = service.settings;
    if (session !== undefined) {
      const home = this.#context.sessions?.endpointOf(this.#exchange, service, session);
      if (home !== undefined && routing?.keepsSessionEndpoint(home, nowMs) !== false)
        this.#home = home;
    }
    this.#begin(service, nowMs);
  }

  get wantsReport(): boolean {
    return this.#service?.readsReports === true;
  }

  get traceparent(): string | undefined {
    return this.#trace?.traceparent;
  }

  reported(report: LoadReport): void {
    if (this.#load === undefined) return;
    this.#service?.reported(this.#load, report, this.#context.clock.nowMs(), this.#choice);
  }

  responseBegan(): void {
    this.headReceived();
    this.#respondedAtMs = this.#firstByteAtMs;
  }

  headReceived(): void {
    if (this.#firstByteAtMs !== undefined || this.#load === undefined) return;
    this.#firstByteAtMs = this.#context.clock.nowMs();
    this.#load.responded(this.#firstByteAtMs);
    this.#load.unanswered = 0;
    if (this.#exchange.traffic !== "tcp") this.#load.answeredAtMs = this.#firstByteAtMs;
  }

  connectionOpened(connection: MeteredConnection): void {
    this.#connection = connection;
    const [service, load] = [this.#service, this.#load];
    if (service === undefined || load === undefined) return;
    service.stats.connectionOpened(load, connection);
    // In a protocol without replies, an accepted connection is the only sign of life.
    if (this.#exchange.traffic !== "tcp" || (!service.hasReplies && load.isUnproven))
      service.answered(load, this.#attemptAtMs, this.#context.clock.nowMs());
  }

  replied(): void {
    if (this.#service === undefined || this.#load === undefined) return;
    this.#service.hasReplies = true;
    this.#service.answered(this.#load, this.#attemptAtMs, this.#context.clock.nowMs());
  }

  /** Checks for a silent endpoint when the client closes, because a hanging instance may never end the attempt. */
  clientEnded(): void {
    const [service, load] = [this.#service, this.#load];
    if (service === undefined || load === undefined) return;
    const nowMs = this.#context.clock.nowMs();
    if (this.#verdictOn(service, load, "client-gone", 0, "cancelled", nowMs) !== "silent") return;
    this.#wasSilent = true;
    this.#offerFallback(service, nowMs);
    service.recordSilentAttempt(load, this.#attemptAtMs, nowMs);
  }

  keepsWaiting(): boolean {
    if (this.#service === undefined || this.#load === undefined) return false;
    return staysInQueue(this.#situationAt(this.#service), this.#load);
  }

  mustLeaveQueue(): boolean {
    return (
      this.#service !== undefined &&
      escapesForeignDrain(this.#situationAt(this.#service), this.#load)
    );
  }

  refusedBy(cause: string): void {
    this.#refusal = parseRefusalCause(cause);
  }

  dropsResponse(status: number): boolean {
    if (this.#routing === undefined || !this.#retriesStatus(status)) return false;
    this.#droppedStatus = status;
    return true;
  }

  attemptEnded(given: AttemptEndReason, givenStatus: number, detail: string): void {
    const dropped = this.#droppedStatus;
    this.#droppedStatus = 0;
    const end = dropped === 0 ? given : "responded";
    const status = dropped || givenStatus;
    const service = this.#service;
    const load = this.#load;
    if (service === undefined || load === undefined) return;
    const nowMs = this.#context.clock.nowMs();
    this.#trace?.attemptEnded(end, status, nowMs);
    // The outcome is recorded before a retry, so that the retry's endpoint pick reflects it.
    const { traffic } = this.#exchange;
    const outcome = this.#outcomeOf(end, status, nowMs);
    const verdict = this.#verdictOn(service, load, end, status, outcome, nowMs);
    const told = this.#refusal;
    const refusal = outcome === "client_error" ? told : undefined;
    this.#record(service, load, outcome, verdict, nowMs);
    if (dropped !== 0) {
      this.#note(load, service, `status ${status}`);
      this.#begin(service, nowMs);
      return;
    }
    if (end === "responded") {
      this.#answered(service, load);
      this.#finish(status, undefined, nowMs, refusal);
      return;
    }
    if (end === "protocol-error")
      this.#context.invalidResponses.report(service.key, load.endpoint.id, detail, nowMs);
    if (verdict !== "serving") this.#judge({ service, load, traffic }, end, outcome, detail, nowMs);
    if (this.#failover?.attemptFailed(service, load, end, nowMs) && end === "refused")
      this.#context.ejections.connectFailed({ service, load, traffic }, detail);
    this.#note(load, service, detail);
    if (this.#retries(end, service, nowMs)) this.#begin(service, nowMs);
    else this.#giveUp(end, status, nowMs, told);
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

  #record(
    service: UpstreamService,
    load: EndpointLoad,
    outcome: AttemptOutcome,
    verdict: AttemptVerdict | undefined,
    nowMs: number,
  ): void {
    const respondedAtMs = this.#respondedAtMs ?? nowMs;
    const beganAtMs = this.#attemptAtMs;
    const isRefused = outcome === "client_error" && this.#refusal !== undefined;
    this.#refusal = undefined;
    this.#countClose(service, load, nowMs);
    if (outcome === "failure" || verdict === "silent") this.#offerFallback(service, nowMs);
    service.end(
      load,
      outcome,
      beganAtMs,
      nowMs,
      respondedAtMs,
      this.#firstByteAtMs,
      this.#choice,
      verdict,
    );
    if (isRefused) service.stats.refusedByMesh(load);
    const isForeign = this.#failover?.origin !== undefined;
    this.#routing?.count(isRefused ? "failure" : outcome, respondedAtMs - beganAtMs, isForeign);
  }

  #offerFallback(service: UpstreamService, nowMs: number): void {
    if (this.#failover?.origin === undefined) this.#routing?.offerFallback(service, nowMs);
  }

  #answered(service: UpstreamService, load: EndpointLoad): void {
    if (load.ejection === undefined) return;
    const { traffic } = this.#exchange;
    // A response that arrives in one piece does not call `headReceived`.
    if (service.failover && traffic !== "tcp") load.answeredAtMs = this.#context.clock.nowMs();
    this.#context.ejections.answered({ service, load, traffic }, this.#attemptAtMs);
  }

  #countClose({ stats }: UpstreamService, load: EndpointLoad, nowMs: number): void {
    if (this.#connection === undefined) return;
    // Check `#wasCut` first, because the relay cannot tell a close by this process from a reset by the instance.
    const reason = this.#wasCut
      ? "mesh"
      : closeReasonOf(this.#connection, nowMs - (this.#firstByteAtMs ?? nowMs));
    stats.connectionClosed(load, this.#connection, reason);
  }

  get #isPinned(): boolean {
    return this.#route?.destination?.instance !== undefined;
  }

  get #wasCut(): boolean {
    return this.#load?.wasCut(this.#attemptAtMs, this.#isPinned) === true;
  }

  get #handling(): RequestHandling | undefined {
    return this.#routing?.decision.handling;
  }

  /** Faults are injected per attempt, so that attempt timeouts and retries apply to them. */
  #begin(latest: UpstreamService, nowMs: number): void {
    const former = this.#failover?.origin ?? latest;
    const service =
      (this.#tried && this.#routing?.rerouteForRetry(former, this.#tried, nowMs)) ?? former;
    const handling = this.#handling;
    this.#service = service;
    this.#attempts += 1;
    this.#setAttemptDeadline(handling, nowMs);
    if (handling?.fault === undefined) this.#send(service, nowMs);
    else this.#inject(handling.fault, service, nowMs);
  }

  #setAttemptDeadline(handling: RequestHandling | undefined, nowMs: number): void {
    this.#attemptEndsAtMs = this.#deadlineAtMs;
    if (handling?.attemptTimeoutMs !== undefined)
      this.#attemptEndsAtMs = Math.min(this.#deadlineAtMs, nowMs + handling.attemptTimeoutMs);
  }

  /** Delays the current attempt while its endpoint is paused, or the last instance that could serve it is being replaced. */
  #hold(service: UpstreamService, heldAtMs: number, maxMs = this.#deadlineAtMs - heldAtMs): void {
    const { clock } = this.#context;
    const pauseMs = Math.floor(HOLD_PAUSE.minMs + HOLD_PAUSE.perRequestMs * service.heldCount);
    const { holdGeneration } = service;
    service.heldCount += 1;
    clock.after(Math.min(pauseMs, Math.ceil(maxMs)), () => {
      service.heldCount -= 1;
      const nowMs = clock.nowMs();
      // A request whose client has given up is never sent, because the client may already have repeated it.
      if (nowMs >= this.#deadlineAtMs || this.#exchange.seemsAbandoned === true) {
        const why = `the last instance of ${service.key} was not replaced in time for this request; check the instance, or raise the timeout`;
        this.#failUnsent(service, why);
        return;
      }
      if (holdGeneration !== service.holdGeneration) {
        const why = `the last instance of ${service.key} cannot be replaced until this caller or its agent has stopped`;
        this.#failUnsent(service, why);
        return;
      }
      const home = this.#home;
      if (home && !(service.loadOf(home.endpoint.id) === home && service.takesSessions(home)))
        this.#home = undefined;
      // Route again, because a fallback may have recovered, or the replacement may belong to another subset.
      if (this.#home === undefined || this.#tried !== undefined)
        this.#service =
          this.#routing?.rerouteForRetry(service, this.#tried ?? NOTHING_TRIED, nowMs) ?? service;
      this.#setAttemptDeadline(this.#handling, nowMs);
      this.#send(this.#service ?? service, nowMs);
    });
  }

  /** Ends a request whose current attempt found no endpoint. */
  #failUnsent(service: UpstreamService, why: string): void {
    service.stats.unavailable += 1;
    this.#attempts -= 1;
    this.#routing?.count("failure", 0);
    this.fail(503, "UH", `503: ${why}.`);
  }

  #inject(fault: InjectedFault, service: UpstreamService, beganAtMs: number): void {
    const { clock, random } = this.#context;
    const { delayMs, status } = drawFault(fault, this.#attemptEndsAtMs - beganAtMs, random);
    const proceed = (): void => {
      const nowMs = clock.nowMs();
      if (status === 0) return void this.#send(service, nowMs);
      this.#routing?.count(
        status === FAULT_TIMED_OUT ? "failure" : outcomeOfHttpStatus(status),
        delayMs,
      );
      const isRetried =
        status === FAULT_TIMED_OUT
          ? this.#retries("timed-out", service, nowMs)
          : this.#retriesStatus(status);
      const name = this.#routing?.decision.rule.name;
      const message = `the rule ${name} injects this fault`;
      if (isRetried) this.#begin(service, nowMs);
      else if (status === FAULT_TIMED_OUT)
        this.fail(504, "UT", `504: the rule ${name} delays it beyond its timeout.`);
      else this.respond({ status, reason: "FI", message, headers: [], by: `rule:${name}` });
    };
    if (delayMs === 0) proceed();
    else clock.after(delayMs, proceed);
  }

  /** @returns the instances of another region that receive the attempt, or `undefined` to stay local */
  #failOver(service: UpstreamService, nowMs: number): ForeignChoice<UpstreamService> | undefined {
    if (this.#isPinned) return undefined;
    const { sessions, keys, random } = this.#context;
    const exchange = this.#exchange;
    const homeAt = (one: UpstreamService): EndpointLoad | undefined =>
      one.settings.session === undefined
        ? undefined
        : sessions?.endpointOf(exchange, one, one.settings.session);
    if (this.#failover === undefined) {
      // Below `minInstances`, each client stays in one region if the policy binds clients to instances.
      const hasForeignHome =
        service.settings.session && service.failover?.allowed(exchange.traffic).some(homeAt);
      const draw = service.isHashing
        ? mix32(keys.hashOf(exchange, service.settings.hashOn)) / 2 ** 32
        : random();
      this.#failover = new RequestFailover(
        {
          traffic: exchange.traffic,
          draw: hasForeignHome ? 0 : draw,
          targetOf: (one, load) => this.#targetOf(one, load),
        },
        nowMs,
        this.#deadlineAtMs,
      );
    }
    if (this.#home !== undefined && this.#tried === undefined) return undefined;
    const foreign = this.#failover.choose(service, this.#routing?.decision, nowMs);
    if (foreign === undefined) return undefined;
    this.#service = foreign.service;
    const home = homeAt(foreign.service);
    if (home && foreign.service.choiceOf(foreign.subset).usable.includes(home)) this.#home = home;
    return foreign;
  }

  #send(service: UpstreamService, nowMs: number): void {
    const isRegional = service.spansRegions || this.#failover !== undefined;
    const foreign = isRegional ? this.#failOver(service, nowMs) : undefined;
    if (foreign !== undefined) this.#sendTo(foreign.service, nowMs, foreign);
    else if (service.failover?.isAwaitingTarget) this.#hold(service, nowMs);
    else this.#sendTo(service, nowMs, this.#routing?.decision.backend);
  }

  #sendTo(
    service: UpstreamService,
    nowMs: number,
    among: Pick<ForeignChoice<UpstreamService>, "subset"> | undefined,
  ): void {
    const decision = this.#routing?.decision;
    this.#choice = among && service.choiceOf(among.subset);
    let load = this.#choose(service, nowMs);
    let target = load && this.#targetOf(service, load);
    if (load !== undefined && target === undefined) {
      load = this.#chooseWithPort(service, nowMs) ?? load;
      target = this.#targetOf(service, load);
    }
    const routed = this.#failover?.origin ?? service;
    if (load === undefined || target === undefined) {
      if (this.#awaitsReplacement(routed)) return void this.#hold(routed, nowMs);
      const why =
        whyNoDestination(service, this.#route?.destination, load) ??
        explainUnroutable(service, decision);
      this.#failUnsent(service, why);
      return;
    }
    const waitMs = this.#context.pauses.waitMs(load, this.#startedAtMs, this.#deadlineAtMs, nowMs);
    if (waitMs > 0) return void this.#hold(routed, nowMs, waitMs);
    // The attempt is counted before connecting, so that concurrent picks see the added load.
    this.#load = load;
    this.#attemptAtMs = nowMs;
    this.#respondedAtMs = undefined;
    this.#firstByteAtMs = undefined;
    this.#wasSilent = false;
    service.begin(load, nowMs);
    this.#trace?.attemptBegan(load.endpoint.id, target, nowMs);
    const { traffic } = this.#exchange;
    // TCP needs no extra check, because each new connection already tests the endpoint.
    if (nowMs - load.heardAtMs > SUSPECT_SILENCE_MS && traffic !== "tcp") {
      this.#context.ejections.suspected({ service, load, traffic });
    }
    const timeoutMs = this.#attemptEndsAtMs - nowMs;
    const route = decision ?? this.#route ?? { path: this.#exchange.path, strippedPrefix: "" };
    this.#exchange.attempt(target, service.limitsFor(load), route, timeoutMs, this);
  }

  #outcomeOf(end: AttemptEndReason, status: number, nowMs: number): AttemptOutcome {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#exchange;
    if (this.#connection?.isProtocolMismatch) return "failure";
    if (mayBeDeadlineMiss(end, status) && this.#exchange.isDelayed) return "cancelled";
    const outcome = outcomeOfAttempt(end, status, timeoutMs, nowMs - this.#startedAtMs);
    return outcome === "failure" && this.#wasCut ? "cancelled" : outcome;
  }

  #verdictOn(
    service: UpstreamService,
    load: EndpointLoad,
    end: AttemptEndReason,
    status: number,
    outcome: AttemptOutcome,
    nowMs: number,
  ): AttemptVerdict | undefined {
    const { traffic, isUploaded, isDelayed } = this.#exchange;
    const beganAtMs = this.#attemptAtMs;
    if (this.#wasCut) return undefined;
    if (this.#wasSilent && !(this.#connection?.isAnswered ?? end === "responded")) return "unknown";
    if (traffic === "tcp" && this.#connection !== undefined)
      return verdictOnConnection(this.#connection, nowMs - beganAtMs, service.hasReplies);
    if (outcome === "failure") {
      const refusedBy = this.#refusal?.cause;
      return verdictOnFailure({ end, status, refusedBy, beganAtMs, nowMs }, load, service);
    }
    const isAbandoned = end === "client-gone" && isUploaded === true && isDelayed !== true;
    return isAbandoned ? verdictOnAbandoned(load, beganAtMs, nowMs) : undefined;
  }

  #targetOf(service: UpstreamService, { endpoint }: Pick<EndpointLoad, "endpoint">) {
    const { traffic } = this.#exchange;
    const destination = this.#route?.destination;
    const port =
      this.#routing?.decision.port ??
      this.#route?.port ??
      (destination && portNameFor(endpoint, traffic, destination, service.settings.port));
    const target = service.targetOf(endpoint, traffic, port);
    return target && destination?.instance !== undefined
      ? { ...target, key: pinnedPoolKey(target.key) }
      : target;
  }

  /** Picks the endpoint. Runs for every attempt, because health and load change. */
  #choose(service: UpstreamService, nowMs: number): EndpointLoad | undefined {
    const instance = this.#route?.destination?.instance;
    if (instance !== undefined) {
      const only = usableInstance(service, instance);
      // Count the attempt for the pinned instance's version, not the version that the traffic split chose.
      if (only !== undefined) this.#routing?.keepsSessionEndpoint(only, nowMs);
      return only;
    }
    if (this.#home !== undefined && this.#tried === undefined) return this.#home;
    const { random, sessions, keys } = this.#context;
    const tried = this.#tried ?? NOTHING_TRIED;
    const key = service.isHashing ? keys.hashOf(this.#exchange, service.settings.hashOn) : 0;
    const load = service.pick(nowMs, random, key, tried, this.#choice);
    const { session } = service.settings;
    if (session !== undefined && load !== undefined) {
      sessions?.begin(this.#exchange, service, session, load);
    }
    return load;
  }

  #chooseWithPort(service: UpstreamService, nowMs: number): EndpointLoad | undefined {
    const { random, keys } = this.#context;
    const key = service.isHashing ? keys.hashOf(this.#exchange, service.settings.hashOn) : 0;
    const choice = this.#choice ?? service.choiceOf(undefined);
    return choice.pickWithPort(nowMs, random, key, this.#tried ?? NOTHING_TRIED, ({ endpoint }) =>
      this.#fits(service, endpoint),
    );
  }

  #awaitsReplacement(service: UpstreamService): boolean {
    const isPinned = this.#route?.destination?.instance !== undefined;
    const subset = isPinned ? undefined : this.#routing?.decision.backend.subset;
    return service.awaitsReplacement(subset, (endpoint) => this.#fits(service, endpoint));
  }

  /** Whether the endpoint has the instance id and the port that the request selects. */
  #fits(service: UpstreamService, endpoint: Endpoint): boolean {
    const { instance = endpoint.id } = this.#route?.destination ?? {};
    return instance === endpoint.id && this.#targetOf(service, { endpoint }) !== undefined;
  }

  #retries(end: AttemptEndReason, service: UpstreamService, nowMs: number): boolean {
    return tryAcquireRetry(this.#situationAt(service), end, nowMs);
  }

  #retriesStatus(status: number): boolean {
    if (this.#handling?.retries?.on?.includes(status) !== true || !this.#service) return false;
    return this.#retries("responded", this.#service, this.#context.clock.nowMs());
  }

  #situationAt(service: UpstreamService): RetrySituation {
    return {
      exchange: this.#exchange,
      service: this.#failover?.origin ?? service,
      routing: this.#routing,
      failover: this.#failover,
      attempts: this.#attempts,
      tried: this.#tried ?? NOTHING_TRIED,
      isPinned: this.#isPinned,
      attemptEndsAtMs: this.#attemptEndsAtMs,
      deadlineAtMs: this.#deadlineAtMs,
    };
  }

  /** Ejects or probes an endpoint after a failure that suggests its machine is down. */
  #judge(
    suspect: SuspectEndpoint,
    end: FailedAttemptEnd,
    outcome: AttemptOutcome,
    detail: string,
    nowMs: number,
  ): void {
    const { ejections } = this.#context;
    const hadTime = nowMs + TIMER_JITTER_MS < this.#attemptEndsAtMs;
    if (end === "connect-failed" && hadTime) ejections.connectFailed(suspect, detail);
    else if (outcome === "failure" && MAYBE_DOWN_RESULTS.has(end)) ejections.suspected(suspect);
  }

  #note(load: EndpointLoad, service: UpstreamService, detail: string): void {
    this.#tried ??= [];
    this.#tried.push(load);
    const { address = load.endpoint.address, port = 0 } = this.#targetOf(service, load) ?? {};
    const where = `${load.endpoint.id} at ${formatAddress(address, port)}`;
    if (this.#tried.length > MAX_DESCRIBED_ATTEMPTS) return;
    this.#history += `${this.#history === "" ? "" : "; "}${where}: ${detail}`;
  }

  /** @param refusal set if the endpoint's agent refused, which a TCP client sees as a failed connection */
  #giveUp(end: FailedAttemptEnd, status: number, nowMs: number, refusal?: RequestResult): void {
    const failure = FAILURE_RESPONSES[end];
    // A connection that this agent closed on purpose counts as a success.
    const wasCut = this.#connection !== undefined && this.#wasCut;
    if (failure.status === 0)
      return void this.#finish(status, failure.reason, nowMs, wasCut ? SUCCESS_RESULT : undefined);
    const outside = this.#route === undefined ? this.#exchange.host : undefined;
    const story = {
      attempts: this.#attempts,
      history: this.#history,
      outside,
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
    this.#trace?.ended(status, reason, nowMs);
    recordSentRequest(this.#context, this.#exchange, {
      status,
      reason,
      known: this.#connection?.isProtocolMismatch ? PROTOCOL_MISMATCH_RESULT : known,
      route: this.#route,
      called: this.called,
      chosen: this.#service,
      decision: this.#routing?.decision,
      endpointId: this.#load?.endpoint.id,
      attempts: this.#attempts,
      isPublic: this.isPublic,
      durationMs: nowMs - this.#startedAtMs,
      latencyMs: (this.#firstByteAtMs ?? nowMs) - this.#startedAtMs,
    });
  }
}
