import type { FailureCause } from "../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LoadReport } from "../../balancing/core/load-report.ts";
import { isBehindAgent } from "../../shared/core/agent-labels.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { closeReasonOf, type MeteredConnection } from "../../telemetry/core/connection-meter.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { AttemptLimits, Exchange } from "../exchange.ts";
import type { OutboundRequest } from "../health/core/request-kind.ts";
import { backupResultOf } from "../health/core/trial-schedule.ts";
import type { SuspectEndpoint } from "../health/reachability.ts";
import { MAYBE_DOWN_RESULTS, SUSPECT_SILENCE_MS } from "../request/failures.ts";
import {
  type AttemptVerdict,
  isAwaitedOn,
  type KnownProtocol,
  mayBeDeadlineMiss,
  TIMER_JITTER_MS,
  verdictOnAbandoned,
  verdictOnConnection,
  verdictOnFailure,
} from "../upstream/attempt-verdict.ts";
import type { Diversion, DivertedConnection } from "../upstream/diversions.ts";
import type { AttemptFindings, UpstreamService } from "../upstream/upstream-service.ts";
import type { Setback } from "./failed-endpoints.ts";
import type { AttemptResult, RequestDetour } from "./request-detour.ts";
import type { Choice, Selection } from "./selection.ts";

/** A request whose caller reports its progress. Without `isUploaded`, waiting for it is no evidence of anything. */
export type SentRequest = OutboundRequest &
  Partial<Pick<Exchange, "isUploaded" | "isSent" | "isDelayed" | "revoke">>;

/** One attempt at one endpoint. Classifies its result once, for the statistics, the endpoint's health and the next choice. */
export class Attempt<Request extends SentRequest> implements AttemptFindings, DivertedConnection {
  readonly service: UpstreamService;
  readonly load: EndpointLoad;
  readonly choice: Choice;
  readonly limits: AttemptLimits;
  readonly beganAtMs: number;
  firstByteAtMs: number | undefined;
  respondedAtMs: number | undefined;
  connection: MeteredConnection | undefined;
  /** The cause, if the endpoint's agent rejected the request. */
  refusedBy: string | undefined;
  /** Whether connecting took too long, rather than failing. */
  isConnectTimeout = false;
  verdict: AttemptVerdict | undefined;
  cause: FailureCause = "errors";
  readonly #selection: Selection<Request>;
  /** Set if the attempt goes to a primary that has a backup. */
  readonly #detour: RequestDetour | undefined;
  /** The primaries, if the attempt goes to a backup or a fallback. */
  #displaced: (Diversion & { readonly service: UpstreamService }) | undefined;
  /** `judged`: the attempt is open, but its silence has been counted. `closed`: this process has closed its connection. */
  #phase: "open" | "judged" | "closed" | "ended" = "open";
  #isAnswered = false;

  /** Counts the attempt as in flight before it connects, so that concurrent picks see the load. One `end` must follow. */
  constructor(selection: Selection<Request>, choice: Choice, nowMs: number) {
    const { service, load, balancer } = choice;
    this.#selection = selection;
    this.choice = choice;
    this.service = service;
    this.load = load;
    this.beganAtMs = nowMs;
    service.begin(load, nowMs, this);
    if (selection.detour?.watches(balancer, load)) this.#detour = selection.detour;
    this.#detour?.began(this);
    this.limits = service.limitsFor(load, balancer, selection.isLastChance(choice));
    if (service !== selection.service) selection.service.standby?.countAttempt(service);
    else if (load.endpoint.priority > balancer.primaryPriority || selection.routing?.bypassed)
      this.#noteDiversion(nowMs);
    // TCP needs no extra check, because each new connection already tests the endpoint.
    if (nowMs - load.heardAtMs > SUSPECT_SILENCE_MS && this.request.traffic !== "tcp")
      selection.context.ejections?.suspected(this.#suspect(nowMs));
  }

  get request(): Request {
    return this.#selection.request;
  }

  get isAwaited(): boolean {
    const { connection, request } = this;
    if (this.#phase !== "open") return false;
    if (connection !== undefined) return isAwaitedOn(connection, this.#protocol);
    return (
      this.firstByteAtMs === undefined && this.#isAsked(request) && !this.#selection.hasOwnTimeout
    );
  }

  get #protocol(): KnownProtocol {
    const hasGreetings = this.load.greetingPort === this.choice.target.port;
    return { hasReplies: this.service.hasReplies, hasGreetings };
  }

  /** Whether the attempt is open at a primary that has a backup. */
  get isWatched(): boolean {
    return this.#detour !== undefined && this.#phase === "open";
  }

  get isKnownToFail(): boolean {
    return this.#detour?.isTrial === true;
  }

  /** Whether this process has closed the attempt's connection on purpose. */
  get wasCut(): boolean {
    return this.#phase === "closed" || this.load.wasCut(this.beganAtMs, this.#selection.isPinned);
  }

  /** Whether the endpoint's agent may still refuse the request after reading it, while a backup or a peer stands ready. */
  get needsLongBody(): boolean {
    const { service, load, choice } = this;
    if (this.firstByteAtMs !== undefined || this.#selection.retryAttempts === 0) return false;
    if (service.failsFast) return true;
    if (!isBehindAgent(load.endpoint)) return false;
    const { priority } = load.endpoint;
    return (
      load.isUnproven ||
      (this.#selection.routing?.decision.rule.split.fallbacks.length ?? 0) > 0 ||
      choice.balancer.usable.some(({ endpoint }) => endpoint.priority > priority)
    );
  }

  hasOtherBackend(nowMs: number): boolean {
    const { service, routing, groups } = this.#selection;
    if (groups?.hasWorkingGroup(this.service, nowMs)) return true;
    return (
      service === this.service && routing?.hasOtherBackend(this.choice.balancer, nowMs) === true
    );
  }

  reported(report: LoadReport, nowMs: number): void {
    this.service.reported(this.load, report, nowMs, this.choice.balancer);
  }

  headReceived(nowMs: number): void {
    this.firstByteAtMs = nowMs;
    this.load.responded(nowMs);
    this.load.unanswered = 0;
    if (this.request.traffic === "tcp") return;
    this.load.answeredAtMs = nowMs;
    this.#setAnswered(true);
  }

  #setAnswered(isAnswered: boolean): void {
    this.load.answeredInFlight += Number(isAnswered) - Number(this.#isAnswered);
    this.#isAnswered = isAnswered;
  }

  /** Ends the measured latency at the response's head, because the response is a stream. */
  streamBegan(): void {
    this.respondedAtMs = this.firstByteAtMs;
  }

  connectionOpened(connection: MeteredConnection, nowMs: number): void {
    const { service, load, request } = this;
    this.connection = connection;
    service.stats.connectionOpened(load, connection);
    this.#displaced?.service.diversions.add(this, this.#displaced);
    if (request.traffic === "tcp" && service.hasReplies) return;
    // In a protocol without replies, a connection that stays open is the only sign of life.
    if (request.traffic !== "tcp" || load.isUnproven)
      service.answered(load, request, this.beganAtMs, nowMs);
    else if (load.ejection !== undefined) load.answeredAtMs = nowMs;
  }

  replied(nowMs: number): void {
    if (this.#phase !== "ended") this.#setAnswered(true);
    this.service.hasReplies = true;
    if (this.connection?.wasGreeted) this.load.greetingPort = this.choice.target.port;
    else if (this.#protocol.hasGreetings) this.load.greetingPort = undefined;
    this.service.answered(this.load, this.request, this.beganAtMs, nowMs);
  }

  /** Checks for a silent endpoint when the client closes, because a hanging instance may never end the attempt. */
  clientEnded(nowMs: number): void {
    this.verdict = this.#verdictOn("client-gone", 0, "cancelled", nowMs);
    if (this.verdict !== "silent" && this.verdict !== "unanswered") return;
    this.#phase = "judged";
    this.cause = "silence";
    this.service.judge(this.load, "cancelled", this.beganAtMs, nowMs, nowMs, this);
  }

  close(why: string): void {
    this.#phase = "closed";
    this.request.revoke?.(why);
  }

  /**
   * @param status the HTTP status or its gRPC equivalent; 0 without a response
   * @returns the outcome for the statistics
   */
  end(
    end: AttemptEndReason,
    status: number,
    given: AttemptOutcome,
    detail: string,
    nowMs: number,
  ): AttemptOutcome {
    const { service, load, beganAtMs } = this;
    const outcome = given === "failure" && this.wasCut ? "cancelled" : given;
    this.verdict = this.#verdictOn(end, status, outcome, nowMs);
    if (outcome !== "success" || this.verdict !== undefined) this.#findCause(end, status, nowMs);
    if (this.#phase !== "closed") this.#phase = "ended";
    this.#setAnswered(false);
    if (this.connection !== undefined) this.#countClose(this.connection, nowMs);
    const respondedAtMs = this.respondedAtMs ?? nowMs;
    if (end === "responded" && load.isUnreachable)
      this.#selection.context.ejections?.answered(this.#suspect(nowMs), beganAtMs);
    service.end(load, outcome, beganAtMs, nowMs, this);
    this.#reportToDetour(outcome, status, nowMs);
    const isRefused = outcome === "client_error" && this.refusedBy !== undefined;
    if (isRefused) service.stats.refusedByMesh(load);
    const { routing, service: local } = this.#selection;
    routing?.count(isRefused ? "failure" : outcome, respondedAtMs - beganAtMs, service !== local);
    const displaced = service === local ? this.#displaced?.service : local;
    if (displaced !== undefined) this.#rateBackup(displaced, outcome, status, nowMs);
    if (end !== "responded") this.#reportReachability(end, outcome, detail, nowMs);
    return outcome;
  }

  /** Makes the request's next attempt avoid this endpoint. Call after `end`. */
  setBack(end: AttemptEndReason, nowMs: number): void {
    this.#selection.setBack(this.load, this.#setbackOf(end), nowMs);
  }

  #reportToDetour(outcome: AttemptOutcome, status: number, nowMs: number): void {
    const hasEndedMove = this.#detour?.ended(this, this.#resultOf(outcome, status), nowMs);
    // The scores from the outage would keep requests away from all but the first primary that has recovered.
    if (hasEndedMove) this.service.healthChanged(this.choice.balancer.primaries);
  }

  #resultOf(outcome: AttemptOutcome, status: number): AttemptResult | undefined {
    const { cause, verdict } = this;
    if (outcome === "success") return "worked";
    if (outcome === "client_error") return "rejected";
    if (cause === "connect" || verdict === "serving" || this.wasCut) return undefined;
    if (cause === "silence") return this.#isAsked(this.request) ? "silence" : undefined;
    if (outcome !== "failure" || verdict === "unknown") return undefined;
    return status === 503 ? "unavailable" : "error";
  }

  #setbackOf(end: AttemptEndReason): Setback {
    if (this.cause === "connect")
      return this.isConnectTimeout && this.service.waitsForBusy ? "busy" : "down";
    if (end === "pool-full")
      return this.load.isUnreachable && !this.service.waitsForBusy ? "down" : "busy";
    return end === "no-socket" || this.verdict === "serving" ? "busy" : "failed";
  }

  #isAsked({ isUploaded, isSent, isDelayed }: Request): boolean {
    return isUploaded === true && isSent !== false && isDelayed !== true;
  }

  #verdictOn(
    end: AttemptEndReason,
    status: number,
    outcome: AttemptOutcome,
    nowMs: number,
  ): AttemptVerdict | undefined {
    const { service, load, connection, beganAtMs, refusedBy } = this;
    if (this.wasCut) return undefined;
    if (this.#phase === "judged" && !(connection?.isAnswered ?? end === "responded"))
      return "unknown";
    if (connection !== undefined && this.request.traffic === "tcp")
      return verdictOnConnection(connection, nowMs - beganAtMs, this.#protocol);
    if (outcome === "failure")
      return verdictOnFailure({ end, status, refusedBy, beganAtMs, nowMs }, load, service);
    const isAbandoned = end === "client-gone" && this.#isAsked(this.request);
    return isAbandoned ? verdictOnAbandoned(load, beganAtMs, nowMs) : undefined;
  }

  #findCause(end: AttemptEndReason, status: number, nowMs: number): void {
    const { load, connection } = this;
    if (end === "connect-failed" || (end === "refused" && this.#isApplicationDown())) {
      this.cause = "connect";
      // An older agent reports its own connect timeout as an ordinary failure.
      this.isConnectTimeout ||= end === "connect-failed" && this.#exceedsConnectTimeout(nowMs);
    } else if (connection !== undefined) {
      const isDropped = closeReasonOf(connection, nowMs - this.beganAtMs) === "dropped";
      this.cause = isDropped ? "errors" : "silence";
    } else if (this.firstByteAtMs === undefined && mayBeDeadlineMiss(end, status)) {
      this.cause = "silence";
    } else {
      this.cause = "errors";
      // A response that arrives in one piece does not call `headReceived`.
      if (end === "responded" && this.firstByteAtMs === undefined) load.answeredAtMs = nowMs;
    }
  }

  /**
   * Judges a refused stream. An agent refuses streams while its application is down, but a single refusal proves
   * nothing, because a working server also refuses streams when it replaces a connection.
   */
  #isApplicationDown(): boolean {
    const { service, load } = this;
    const isRepeated = this.#selection.countRefusal();
    if (service.isRemote || load.isUnproven) return true;
    return isRepeated && this.verdict !== "serving" && isBehindAgent(load.endpoint);
  }

  /** Ejects or probes the endpoint after a failure that suggests its machine is down. */
  #reportReachability(
    end: AttemptEndReason,
    outcome: AttemptOutcome,
    detail: string,
    nowMs: number,
  ): void {
    const { ejections } = this.#selection.context;
    if (ejections === undefined || this.verdict === "serving") return;
    const waitedMs = nowMs - this.beganAtMs + TIMER_JITTER_MS;
    // The request's own deadline may have cut the connect timeout short.
    const hadTime = !this.isConnectTimeout || this.#exceedsConnectTimeout(nowMs);
    const wasStuck = this.request.isSent === false && waitedMs >= this.service.quickConnectMs;
    if (this.cause === "connect" && hadTime) {
      const waitedSinceMs = this.isConnectTimeout ? this.beganAtMs : undefined;
      ejections.connectFailed(this.#suspect(nowMs), detail, waitedSinceMs);
    } else if ((outcome === "failure" || wasStuck) && MAYBE_DOWN_RESULTS.has(end))
      ejections.suspected(this.#suspect(nowMs));
  }

  #exceedsConnectTimeout(nowMs: number): boolean {
    const { connectTimeoutMs, handshakeTimeoutMs = connectTimeoutMs } = this.limits;
    return nowMs - this.beganAtMs + TIMER_JITTER_MS >= handshakeTimeoutMs;
  }

  #suspect(nowMs: number): SuspectEndpoint {
    const { service, load } = this;
    const hasOtherBackend = service.endpointCount < 2 && this.hasOtherBackend(nowMs);
    return { service, load, traffic: this.request.traffic, hasOtherBackend };
  }

  #countClose(connection: MeteredConnection, nowMs: number): void {
    // Check `wasCut` first, because the relay cannot tell a close by this process from a reset by the instance.
    const reason = this.wasCut
      ? "mesh"
      : closeReasonOf(connection, nowMs - (this.firstByteAtMs ?? nowMs));
    this.service.stats.connectionClosed(this.load, connection, reason);
    this.#displaced?.service.diversions.delete(this);
  }

  #noteDiversion(nowMs: number): void {
    const { service, load } = this;
    const { routing, subset, isPinned } = this.#selection;
    const bypassed = routing?.bypassed;
    if (isPinned) return;
    if (bypassed !== undefined && bypassed.service !== service)
      bypassed.service.health.trials.schedule.countRequest();
    const fallback = bypassed && routing?.fallbackName;
    if (!fallback && load.endpoint.priority <= this.choice.balancer.primaryPriority) return;
    this.#displaced = {
      ...(fallback ? bypassed : { service, subset }),
      to: fallback ? `the fallback ${fallback}` : `the backup ${load.endpoint.id}`,
      isFallback: fallback !== undefined,
      tier: fallback ?? load.endpoint.priority,
      unconnected: this.choice.unconnected ?? [],
      route: routing && { called: routing.called, rules: routing.rules },
    };
    this.#displaced.service.diversions.began(this.#displaced, nowMs);
  }

  /** Tells the displaced instances whether the backup is of any use for this kind of request. */
  #rateBackup(
    { health }: UpstreamService,
    outcome: AttemptOutcome,
    status: number,
    nowMs: number,
  ): void {
    const { request, verdict } = this;
    const isUnanswered = verdict === "silent" || verdict === "unanswered";
    const result = backupResultOf(request, isUnanswered ? "failure" : outcome, status);
    if (result === undefined && outcome === "client_error")
      this.#selection.detour?.backupAnswered("refused", nowMs);
    if (result === undefined || this.cause === "connect") return;
    this.#selection.detour?.backupAnswered(result, nowMs);
    // Requests that returned to the primaries would yield no evidence for moving on to the next group.
    if (outcome === "failure" && this.#selection.groups?.hasWorkingGroup(this.service, nowMs))
      return;
    health.backupAnswered(request, result, nowMs);
  }
}
