import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import {
  type FailureCause,
  type HealthEvent,
  nextHealth,
  SERVING,
  trialBackoffMs,
} from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import {
  type AlternativeFailureRates,
  isEjectionHarmful,
  isStreakSignificant,
  meanFailureRates,
  OUTLIER_FAILURE_STREAK,
} from "../../../balancing/core/outlier-evidence.ts";
import type { ConnectionTracker } from "../../../telemetry/core/connection-tracker.ts";
import type { BackupResult } from "./backup-record.ts";
import { EstablishedConnections } from "./established-connections.ts";
import { Evidence, type OpenAttempt } from "./evidence.ts";
import { type FailureRun, MOMENT_MS } from "./failure-run.ts";
import { PeerOverload } from "./peer-overload.ts";
import { ANY_REQUEST, kindOf, type OutboundRequest, operationOfRequest } from "./request-kind.ts";
import { isEjectedForRequests, Trials, type TriedService } from "./trials.ts";

/** Skipping a larger share of the endpoints needs stronger evidence. Source: Envoy, `max_ejection_percent`. */
const USUAL_SHARE = 0.1;

const PARDONED: HealthEvent = { type: "pardoned" };

export interface JudgedAttempt extends OpenAttempt {
  readonly request: OutboundRequest;
  /** Whether the request's Route has another backend that works, or its service has a working standby group. */
  hasOtherBackend(nowMs: number): boolean;
}

export const ANY_ATTEMPT: JudgedAttempt = {
  request: ANY_REQUEST,
  isAwaited: false,
  hasOtherBackend: () => false,
};

interface Service extends TriedService {
  readonly usable: readonly EndpointLoad[];
  readonly hasBackup: boolean;
  readonly stats: {
    ejections: number;
    of(load: EndpointLoad): { readonly connections: ConnectionTracker | undefined };
  };
  loadOf(id: string): EndpointLoad | undefined;
  /** @param restored the endpoints whose ejection has ended */
  healthChanged(restored: readonly EndpointLoad[]): void;
}

/** Turns a caller's observations of one service into health events. No other code changes an endpoint's health. */
export class ServiceHealth {
  readonly trials: Trials;
  /** Whether another backend or a standby group takes the service's requests while endpoints are ejected. */
  #hasFallback = false;
  readonly #service: Service;
  readonly #evidence = new Evidence();
  readonly #established = new EstablishedConnections();
  readonly #doubted = new Set<EndpointLoad>();
  /** The other endpoints' failure rates before the current ejections. A rise shows that the ejections overload them. */
  #former: AlternativeFailureRates | undefined;
  #overload = new PeerOverload();
  #isEnabled = true;
  #isTcp = false;
  #reviewAtMs = Number.NEGATIVE_INFINITY;

  constructor(service: Service) {
    this.#service = service;
    this.trials = new Trials(service, this.#evidence, this.#doubted);
  }

  /** The endpoints in any state but `serving`. */
  get doubted(): ReadonlySet<EndpointLoad> {
    return this.#doubted;
  }

  /** If `false`, only health checks decide where requests go. */
  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  setEnabled(isEnabled: boolean): void {
    this.#isEnabled = isEnabled;
    if (isEnabled) return;
    this.#evidence.clear();
    this.#apply([...this.#doubted], PARDONED, 0);
  }

  /** Whether sticky sessions may leave the endpoint. Their state is then lost, so a broken page does not suffice. */
  endsSessions(load: EndpointLoad): boolean {
    return load.health.state === "failed" && this.#evidence.isBroad(load);
  }

  /** Call before the attempt counts as in flight. */
  began(load: EndpointLoad, attempt: JudgedAttempt, nowMs: number): void {
    if (this.#doubted.size > 0) this.#countTrial(load, attempt.request, nowMs);
    if (load.inFlight === 0 || load.answeredAtMs >= load.askedAtMs) load.askedAtMs = nowMs;
    else if (nowMs - load.askedAtMs >= MOMENT_MS && this.isJudged(load)) {
      const kind = kindOf(attempt.request, this.#service.settings);
      if (this.#evidence.watch(load, attempt, kind, nowMs)) this.judge(load, attempt, nowMs);
    }
  }

  /** Records a response that is no failure. @param atMs when the response began */
  answered(load: EndpointLoad, request: OutboundRequest, beganAtMs: number, atMs: number): void {
    if (this.#evidence.isOutdated(load, atMs)) return;
    if (load.health !== SERVING && !this.#recovers(load, beganAtMs, atMs)) return;
    if (atMs > load.answeredAtMs) load.answeredAtMs = atMs;
    this.#evidence.answered(load, request, beganAtMs, atMs);
  }

  /** Whether an attempt began before the endpoint took connections again, so that its failure belongs to the past outage. */
  predatesReturn(load: EndpointLoad, beganAtMs: number): boolean {
    return load.isUnproven && beganAtMs < load.health.sinceMs;
  }

  /** Records a failure before it affects the endpoint's scores. Call `judge` after it has. */
  failed(
    load: EndpointLoad,
    request: OutboundRequest,
    cause: FailureCause,
    beganAtMs: number,
    nowMs: number,
  ): void {
    if (!this.isJudged(load)) return;
    const run = this.#evidence.failed(load, cause, beganAtMs, nowMs);
    if (cause === "silence")
      for (const one of [run, this.#evidence.sharedRunOf(load)])
        one?.countUnanswered(nowMs - beganAtMs, load.unanswered);
    this.#evidence.include(load, kindOf(request, this.#service.settings));
    // An error response also proves that the application behind an agent runs.
    if (load.isUnproven && load.answeredAtMs >= beganAtMs) this.#apply([load], PARDONED, nowMs);
  }

  /** Ejects the endpoint if the evidence suffices, and its requests have a better place to go. */
  judge(load: EndpointLoad, attempt: JudgedAttempt, nowMs: number): void {
    const run = this.#evidence.runOf(load);
    if (run === undefined || load.health.state === "failed" || !this.isJudged(load)) return;
    this.#isTcp = attempt.request.traffic === "tcp";
    const connections = this.#connectionsOf(load);
    if (connections !== undefined) this.#established.observe(run, connections);
    if (this.#failsPriority(load, attempt, nowMs)) return;
    const isStreak = load.failureStreak >= OUTLIER_FAILURE_STREAK && load.health === SERVING;
    if (this.#endsHarmfulEjections(load, nowMs) || !(isStreak || run.isLasting(0))) return;
    const others = meanFailureRates(
      this.#evidence.withoutSilent(this.#service.usable, nowMs),
      nowMs,
      load,
    );
    if (others === undefined) return;
    const isLasting = run.isLasting(others.expectedRate) && !this.#isVouchedFor(load, run);
    if (!isLasting && !(isStreak && this.#maySkip(load, others))) return;
    this.#former ??= others;
    const why = isLasting ? run.evidence : `${load.failureStreak} requests in a row failed`;
    this.#apply([load], { type: isLasting ? "failed" : "skipped", cause: run.cause, why }, nowMs);
  }

  /** Records certain evidence that the endpoint takes no connections, such as a refusal. */
  refused(load: EndpointLoad, why: string, nowMs: number): void {
    if (this.isJudged(load)) this.#apply([load], { type: "failed", cause: "connect", why }, nowMs);
  }

  /** Records a connect timeout. At first, a dead machine looks like a busy server whose listen backlog is full. */
  connectTimedOut(load: EndpointLoad, why: string, beganAtMs: number, nowMs: number): void {
    if (!this.isJudged(load)) return;
    const run = this.#evidence.failed(load, "connect", beganAtMs, nowMs);
    const lasting = [run, this.#evidence.sharedRunOf(load)].find((one) => one?.isLasting(0));
    const connections = this.#service.stats.of(load).connections;
    if (connections && this.#isInterrupted(load, run, connections)) return;
    if (lasting !== undefined) this.refused(load, `${why}, and ${lasting.evidence}`, nowMs);
    else if (load.health !== SERVING || this.#service.usable.some((one) => isPeer(one, load)))
      this.#apply([load], { type: "skipped", cause: "connect", why }, nowMs);
  }

  /** Records a successful probe. @param isProven whether it reached the application, and not only its agent */
  connected(load: EndpointLoad, isProven: boolean, nowMs: number): void {
    this.#apply([load], { type: "connected", isProven }, nowMs);
  }

  /** Records the result of a request that a backup or another backend received in place of this service's primaries. */
  backupAnswered(request: OutboundRequest, result: BackupResult, nowMs: number): void {
    // A backup that stops failing suggests that a shared dependency is back.
    if (this.trials.schedule.backupAnswered(operationOfRequest(request), result, nowMs))
      this.#apply([...this.#doubted], { type: "peer-recovered" }, nowMs);
  }

  /** Discards all observations of an endpoint that has left, or has passed its health check again. Selects nothing. */
  forget(load: EndpointLoad): void {
    this.#evidence.dismiss(load);
    this.#transition(load, PARDONED, 0);
  }

  /** Applies the passage of time. Cheap enough to call for every request. */
  review(nowMs: number): void {
    if (this.#doubted.size === 0 || nowMs < this.#reviewAtMs) return;
    this.#reviewAtMs = nowMs + MOMENT_MS / 4;
    this.#apply([...this.#doubted], { type: "time-passed" }, nowMs);
    for (const load of this.#doubted)
      if (this.#isStreaming(load, nowMs) && this.#recovers(load, nowMs, nowMs))
        this.#evidence.dismiss(load);
    // Failed TCP connections do not show whether the instance or their client is the cause.
    const areOverloaded = !this.#isTcp && this.#overload.review(this.#service.usable, nowMs);
    this.#apply([...this.#doubted], { type: "peers-reviewed", areOverloaded }, nowMs);
  }

  /** Ends the ejections for failed requests if those requests have no better place left. */
  endPointlessEjections(): void {
    if (this.#doubted.size === 0 || this.#hasFallback || this.#service.usable.length > 0) return;
    this.#apply([...this.#doubted].filter(isEjectedForRequests), PARDONED, 0);
  }

  isJudged(load: EndpointLoad): boolean {
    return this.#isEnabled && this.#service.loadOf(load.endpoint.id) === load;
  }

  #countTrial(load: EndpointLoad, request: OutboundRequest, nowMs: number): void {
    // Only a trial that can be refused unsent costs no request, so only such trials stay frequent.
    const isFrequent = this.#service.hasBackup && !isEjectedForRequests(load);
    const maxBackoffMs = isFrequent ? trialBackoffMs(0) : LONGEST_EJECTION_MS;
    if (this.trials.count(load, request, nowMs) || load.health.state === "unproven")
      this.#apply([load], { type: "trial-began", maxBackoffMs }, nowMs);
  }

  #recovers(load: EndpointLoad, beganAtMs: number, nowMs: number): boolean {
    this.#apply([load], { type: "answered", beganAtMs }, nowMs);
    if (load.health !== SERVING) return false;
    this.#overload = new PeerOverload();
    // Endpoints often recover together, and the first one must not get all requests.
    this.#apply([...this.#doubted], { type: "peer-recovered" }, nowMs);
    return true;
  }

  /** Whether an ejected endpoint responds on an attempt that may stay open for hours. */
  #isStreaming(load: EndpointLoad, nowMs: number): boolean {
    const { answeredAtMs, failedAtMs, health } = load;
    if (health.cause === "connect") return false;
    if (answeredAtMs > Math.max(failedAtMs, health.sinceMs))
      return nowMs - answeredAtMs >= MOMENT_MS;
    const [run, connections] = [this.#evidence.runOf(load), this.#connectionsOf(load)];
    if (health.state !== "failed" || run === undefined || connections === undefined) return false;
    return this.#established.takeReply(run, connections);
  }

  /** Ejects the failing endpoints of a priority in which nothing has succeeded for a long time, if a backup works. */
  #failsPriority(load: EndpointLoad, attempt: JudgedAttempt, nowMs: number): boolean {
    const shared = this.#evidence.sharedRunOf(load);
    if (shared?.isLasting(0) !== true) return false;
    const { priority } = load.endpoint;
    const backups = this.#service.usable.filter(({ endpoint }) => endpoint.priority > priority);
    if (meanFailureRates(backups, nowMs) === undefined) {
      if (!attempt.hasOtherBackend(nowMs)) return false;
      this.#hasFallback = true;
    }
    const failing = this.#evidence.failingWith(load);
    if (failing.some((one) => this.#isVouchedFor(one, this.#evidence.runOf(one) ?? shared)))
      return false;
    const why =
      failing.length > 1 ? `together with its peers, ${shared.evidence}` : shared.evidence;
    // A fallback subset has the same priority, so its first success will end the shared run.
    for (const one of failing) this.#evidence.runOf(one)?.includeAllOf(shared);
    this.#apply(failing, { type: "failed", cause: shared.cause, why }, nowMs);
    return true;
  }

  #isVouchedFor(load: EndpointLoad, run: FailureRun): boolean {
    const connections = this.#connectionsOf(load);
    return connections !== undefined && this.#isInterrupted(load, run, connections);
  }

  #isInterrupted(load: EndpointLoad, run: FailureRun, connections: ConnectionTracker): boolean {
    if (!this.#established.takeReply(run, connections)) return false;
    run.interrupt();
    this.#evidence.sharedRunOf(load)?.interrupt();
    return true;
  }

  #connectionsOf(load: EndpointLoad): ConnectionTracker | undefined {
    return this.#isTcp ? this.#service.stats.of(load).connections : undefined;
  }

  #maySkip(load: EndpointLoad, others: AlternativeFailureRates): boolean {
    const { usable, endpointCount } = this.#service;
    const isDrastic = this.#doubted.size >= Math.max(1, Math.floor(endpointCount * USUAL_SHARE));
    return (
      isStreakSignificant(load, others, isDrastic) &&
      usable.some((one) => isPeer(one, load) && one.ejection === undefined)
    );
  }

  /** Restores the ejected peers of a failing endpoint if their absence may be what overloads it. */
  #endsHarmfulEjections(load: EndpointLoad, nowMs: number): boolean {
    if (this.#former === undefined || load.health !== SERVING) return false;
    const { usable } = this.#service;
    if (!isEjectionHarmful(this.#former, meanFailureRates(usable, nowMs))) return false;
    // Backups share the load of failed endpoints, so only skipped endpoints can overload their peers.
    const hasBackup =
      this.#hasFallback ||
      usable.some(({ endpoint }) => endpoint.priority > load.endpoint.priority);
    const ejected = [...this.#doubted].filter(
      (one) =>
        isPeer(one, load) &&
        isEjectedForRequests(one) &&
        (one.health.state === "skipped" || !hasBackup),
    );
    this.#apply(ejected, PARDONED, nowMs);
    return ejected.length > 0;
  }

  #apply(loads: readonly EndpointLoad[], event: HealthEvent, nowMs: number): void {
    const changed = loads.filter((load) => this.#transition(load, event, nowMs));
    if (changed.length === 0) return;
    this.#service.healthChanged(changed.filter(({ ejection }) => ejection === undefined));
    this.endPointlessEjections();
  }

  /** @returns whether the change affects where requests go */
  #transition(load: EndpointLoad, event: HealthEvent, nowMs: number): boolean {
    const former = load.health;
    const next = nextHealth(former, event, nowMs);
    load.health = next;
    if (next.state === former.state && next.cause === former.cause)
      return next.spills !== former.spills;
    if (former.cause === undefined && next.cause !== undefined) this.#service.stats.ejections += 1;
    if (next !== SERVING) this.#doubted.add(load);
    else if (this.#doubted.delete(load) && this.#doubted.size === 0) {
      this.#former = undefined;
      this.#overload = new PeerOverload();
      this.#hasFallback = false;
      this.trials.schedule.ejectionsEnded();
    }
    return true;
  }
}

function isPeer(one: EndpointLoad, other: EndpointLoad): boolean {
  return one !== other && one.endpoint.priority === other.endpoint.priority;
}
