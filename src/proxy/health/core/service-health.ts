import { LONGEST_EJECTION_MS, MOMENT_MS } from "../../../balancing/core/ejection-time.ts";
import {
  type FailureCause,
  type HealthEvent,
  needsTrial,
  nextHealth,
  SERVING,
} from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import {
  HARMFUL_RISE,
  MAX_CHANCE,
  meanFailureRates,
  OUTLIER_FAILURE_STREAK,
} from "../../../balancing/core/outlier-evidence.ts";
import { INSTANT_MS } from "./attempt-result.ts";
import type { BackupResult } from "./backup-record.ts";
import { Evidence, type EvidenceSource, type OpenAttempt } from "./evidence.ts";
import type { OutboundRequest } from "./request-kind.ts";
import { HICCUP_MS, PATIENCE_MS } from "./tally.ts";
import { REQUESTS_PER_TRIAL, Trials } from "./trials.ts";

/** Skipping a larger share of the endpoints needs stronger evidence. Source: Envoy, `max_ejection_percent`. */
const USUAL_SHARE = 0.1;

export interface JudgedAttempt extends OpenAttempt {
  /** Whether the request's Route has another backend that works, or its service has a working standby group. */
  hasOtherBackend(nowMs: number): boolean;
}

interface Service extends EvidenceSource {
  readonly endpointCount: number;
  readonly hasBackup: boolean;
  readonly usable: readonly EndpointLoad[];
  readonly stats: {
    ejections: number;
    of(load: EndpointLoad): { readonly connections: { repliedBytes(): number } | undefined };
  };
  loadOf(id: string): EndpointLoad | undefined;
  /** @param restored the endpoints whose ejection has ended */
  healthChanged(restored: readonly EndpointLoad[]): void;
}

/** Turns a caller's observations of one service into health events. No other code changes an endpoint's health. */
export class ServiceHealth {
  readonly trials: Trials;
  /** The endpoints in any state but `serving`. */
  readonly doubted = new Set<EndpointLoad>();
  /** If `false`, only health checks decide where requests go. */
  isEnabled = true;
  readonly #service: Service;
  readonly evidence: Evidence;
  /** The other endpoints' failure rate before the current ejections. A rise shows that the ejections overload them. */
  #formerRate: number | undefined;
  #strainedSinceMs = Number.POSITIVE_INFINITY;
  #overloadedAtMs = Number.NEGATIVE_INFINITY;
  #isTcp = false;
  /** The latest sample of the bytes that each instance has sent on its established connections. */
  readonly #replied = new WeakMap<EndpointLoad, [bytes: number, atMs: number]>();
  #reviewAtMs = Number.NEGATIVE_INFINITY;

  constructor(service: Service) {
    this.#service = service;
    this.evidence = new Evidence(service);
    this.trials = new Trials(this.evidence);
  }

  setEnabled(isEnabled: boolean): void {
    this.isEnabled = isEnabled;
    if (isEnabled) return;
    for (const load of this.evidence.runs.keys()) this.evidence.forget(load);
    this.#apply(this.doubted, { type: "pardoned" }, 0);
  }

  isJudged(load: EndpointLoad): boolean {
    return this.isEnabled && this.#service.loadOf(load.endpoint.id) === load;
  }

  /** Whether sticky sessions may leave the endpoint. Their state is then lost, so a broken page does not suffice. */
  endsSessions(load: EndpointLoad): boolean {
    return load.health.state === "failed" && this.evidence.runs.get(load)?.isBroad === true;
  }

  /** Call before the attempt counts as in flight. */
  began(load: EndpointLoad, attempt: JudgedAttempt, nowMs: number): void {
    this.#isTcp = attempt.request.traffic === "tcp";
    const isEjected = load.health.cause !== undefined;
    if (!isEjected) this.trials.requests += 1;
    if (isEjected ? this.trials.began(load, attempt.request, nowMs) : load.isUnproven)
      this.#apply([load], { type: "trial-began" }, nowMs);
    if (load.inFlight === 0 || load.answeredAtMs >= load.askedAtMs) load.askedAtMs = nowMs;
    const isSilent = nowMs - load.askedAtMs >= MOMENT_MS && this.isJudged(load);
    if (isSilent) this.#noteReplies(load, nowMs);
    if (isSilent && this.evidence.watch(load, attempt, nowMs)) this.judge(load, attempt, nowMs);
  }

  /** Records a response that is no failure. @param atMs when the response began */
  answered(load: EndpointLoad, request: OutboundRequest, beganAtMs: number, atMs: number): void {
    const { runs } = this.evidence;
    // The end of a stream says nothing about the failures after its first byte.
    if (runs.size > 0 && atMs < (runs.get(load)?.beganAtMs ?? atMs)) return;
    if (load.health !== SERVING && !this.#recovers(load, beganAtMs, atMs)) return;
    if (atMs > load.answeredAtMs) load.answeredAtMs = atMs;
    this.evidence.answered(load, request, beganAtMs, atMs);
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
    this.#noteReplies(load, nowMs);
    const runs = this.evidence.failed(load, cause, beganAtMs, nowMs);
    for (const run of cause === "silence" ? runs : []) {
      // A fixed pool of clients sends all of its requests at one moment, and then waits.
      run.failures = Math.max(run.failures, load.unanswered);
      run.longestWaitMs = Math.max(run.longestWaitMs, nowMs - beganAtMs);
    }
    this.evidence.include(load, request);
    // An error response also proves that the application behind an agent runs.
    if (load.isUnproven && load.answeredAtMs >= beganAtMs)
      this.#apply([load], { type: "pardoned" }, nowMs);
  }

  /** Ejects the endpoint if the evidence suffices, and its requests have a better place to go. */
  judge(load: EndpointLoad, attempt: JudgedAttempt, nowMs: number): void {
    const run = this.evidence.runs.get(load);
    if (run === undefined || load.health.state === "failed" || !this.isJudged(load)) return;
    if (this.#failsPriority(load.endpoint.priority, attempt, nowMs)) return;
    if (this.#endsHarmfulEjections(load, nowMs)) return;
    const isStreak = load.failureStreak >= OUTLIER_FAILURE_STREAK && load.health === SERVING;
    if (!isStreak && !run.isProven()) return;
    const isExcluded = (one: EndpointLoad): boolean => one === load || this.#isSilent(one, nowMs);
    const rate = meanFailureRates(this.#service.usable, nowMs, isExcluded)?.expectedRate;
    if (rate === undefined) return;
    const isLasting = run.isProven(rate);
    if (!isLasting && !(isStreak && this.#maySkip(load, rate))) return;
    this.#formerRate ??= rate;
    const why = isLasting ? run.why : `${load.failureStreak} requests in a row failed`;
    this.#apply([load], { type: isLasting ? "failed" : "skipped", cause: run.cause, why }, nowMs);
  }

  /** Records certain evidence that the endpoint takes no connections, such as a refusal. */
  refused(load: EndpointLoad, why: string, nowMs: number): void {
    if (this.isJudged(load)) this.#apply([load], { type: "failed", cause: "connect", why }, nowMs);
  }

  /** Records a connect timeout. At first, a dead machine looks like a busy server whose listen backlog is full. */
  connectTimedOut(load: EndpointLoad, why: string, beganAtMs: number, nowMs: number): void {
    const runs = this.evidence.failed(load, "connect", beganAtMs, nowMs);
    const lasting = runs.find((one) => one.isProven());
    if (lasting !== undefined) this.refused(load, `${why}, and ${lasting.why}`, nowMs);
    else if (load.health !== SERVING || this.#service.usable.some((one) => isPeer(one, load)))
      this.#apply([load], { type: "skipped", cause: "connect", why }, nowMs);
  }

  /** Records a successful probe. @param isProven whether it reached the application, and not only its agent */
  connected(load: EndpointLoad, isProven: boolean, nowMs: number): void {
    this.#apply([load], { type: "connected", isProven }, nowMs);
  }

  /** Records the result of a request that a backup or another backend received in place of this service's primaries. */
  backupAnswered(request: OutboundRequest, result: BackupResult, nowMs: number): void {
    if (this.evidence.operations.add(request).own.atBackup.answered(result, true, nowMs))
      this.#apply(this.doubted, { type: "peer-recovered" }, nowMs);
  }

  /** Discards all observations of an endpoint that has left, or has passed its health check again. Selects nothing. */
  forget(load: EndpointLoad): void {
    this.evidence.forget(load);
    this.#transition(load, { type: "pardoned" }, 0);
  }

  /** Applies the passage of time. Cheap enough to call for every request. */
  review(nowMs: number): void {
    if (nowMs < this.#reviewAtMs || this.doubted.size + this.evidence.runs.size === 0) return;
    this.#reviewAtMs = nowMs + INSTANT_MS;
    for (const load of this.evidence.runs.keys())
      if (isStreaming(load, nowMs)) this.#refute(load, nowMs);
      else this.#noteReplies(load, nowMs);
    const arePeersOverloaded = this.doubted.size > 0 && this.#arePeersOverloaded(nowMs);
    this.#apply(this.doubted, { type: "reviewed", arePeersOverloaded }, nowMs);
  }

  #recovers(load: EndpointLoad, beganAtMs: number, nowMs: number): boolean {
    this.#apply([load], { type: "answered", beganAtMs }, nowMs);
    if (load.health !== SERVING) return false;
    // Endpoints often recover together, and the first one must not get all requests.
    this.#apply(this.doubted, { type: "peer-recovered" }, nowMs);
    return true;
  }

  /** A client that speaks the wrong protocol, or exceeds a connection limit, fails like all clients of a broken instance. */
  #noteReplies(load: EndpointLoad, nowMs: number): void {
    const run = this.evidence.runs.get(load);
    if (run?.cause !== "connect" && (!this.#isTcp || load.health.state === "skipped")) return;
    const [former, atMs] = this.#replied.get(load) ?? [0, Number.NEGATIVE_INFINITY];
    if (nowMs - atMs < INSTANT_MS) return;
    const bytes = this.#service.stats.of(load).connections?.repliedBytes() ?? 0;
    this.#replied.set(load, [bytes, nowMs]);
    if (bytes !== former) load.answeredAtMs = Math.max(load.answeredAtMs, atMs);
    if (bytes !== former && run !== undefined && atMs >= run.beganAtMs) this.#refute(load, nowMs);
  }

  #refute(load: EndpointLoad, nowMs: number): void {
    if (!needsTrial(load.health) || this.#recovers(load, nowMs, nowMs)) this.evidence.forget(load);
  }

  /** Impatient and waiting clients do not affect an endpoint's failure rate. */
  #isSilent(load: EndpointLoad, nowMs: number): boolean {
    const run = this.evidence.runs.get(load);
    if (run?.cause !== "silence") return false;
    return run.spanMs >= PATIENCE_MS / 2 && nowMs - run.failedAtMs < PATIENCE_MS;
  }

  /** Ejects the failing endpoints of a priority in which nothing has succeeded for a long time, if a backup works. */
  #failsPriority(priority: number, attempt: JudgedAttempt, nowMs: number): boolean {
    const { runs, sharedRuns } = this.evidence;
    const shared = sharedRuns.get(priority);
    if (shared?.isProven() !== true) return false;
    const backups = this.#service.usable.filter(({ endpoint }) => endpoint.priority > priority);
    if (!meanFailureRates(backups, nowMs) && !attempt.hasOtherBackend(nowMs)) return false;
    const failing = [...runs].flatMap(([load, { failedAtMs }]) =>
      load.endpoint.priority === priority && failedAtMs >= shared.beganAtMs ? load : [],
    );
    // They keep the shared run, which the first success of a fallback subset would otherwise end.
    for (const load of failing) runs.set(load, shared);
    const why = failing.length > 1 ? `together with its peers, ${shared.why}` : shared.why;
    this.#apply(failing, { type: "failed", cause: shared.cause, why }, nowMs);
    return true;
  }

  #maySkip(load: EndpointLoad, peerRate: number): boolean {
    const { usable, endpointCount } = this.#service;
    const isDrastic = this.doubted.size >= Math.max(1, Math.floor(endpointCount * USUAL_SHARE));
    const maxChance = isDrastic ? MAX_CHANCE.drastic : MAX_CHANCE.oneOfMany;
    const works = (one: EndpointLoad): boolean =>
      isPeer(one, load) && !one.ejection && one.failuresInARow < OUTLIER_FAILURE_STREAK;
    return peerRate ** load.failureStreak < maxChance && usable.some(works);
  }

  /** Restores the ejected peers of a failing endpoint if their absence may be what overloads it. */
  #endsHarmfulEjections(load: EndpointLoad, nowMs: number): boolean {
    if (this.#formerRate === undefined || load.health !== SERVING) return false;
    const { usable, hasBackup } = this.#service;
    const rate = meanFailureRates(usable, nowMs)?.measuredRate ?? Number.POSITIVE_INFINITY;
    if (rate <= this.#formerRate + HARMFUL_RISE) return false;
    // Backups share the load of failed endpoints, so only skipped endpoints can overload their peers.
    const ejected = [...this.doubted]
      .filter((one) => isPeer(one, load) && needsTrial(one.health))
      .filter(({ health }) => health.state === "skipped" || !hasBackup);
    this.#apply(ejected, { type: "pardoned" }, nowMs);
    return ejected.length > 0;
  }

  /** Whether backups have to help the remaining primaries. The result lasts for a while, because their help hides the cause. */
  #arePeersOverloaded(nowMs: number): boolean {
    const [{ usable }, usualRate] = [this.#service, this.#formerRate ?? 0];
    const isStrained = (load: EndpointLoad): boolean =>
      load.endpoint.priority !== usable[0]?.endpoint.priority ||
      nowMs - load.shedAtMs < MOMENT_MS ||
      (nowMs - load.failedAtMs < MOMENT_MS && 1 - load.successRate > usualRate + HARMFUL_RISE);
    // Failed TCP connections do not show whether the instance or their client is the cause.
    if (this.#isTcp || !usable.every(isStrained)) this.#strainedSinceMs = Number.POSITIVE_INFINITY;
    else this.#strainedSinceMs = Math.min(this.#strainedSinceMs, nowMs);
    if (nowMs - this.#strainedSinceMs >= HICCUP_MS) this.#overloadedAtMs = nowMs;
    return nowMs - this.#overloadedAtMs < LONGEST_EJECTION_MS;
  }

  #apply(loads: Iterable<EndpointLoad>, event: HealthEvent, nowMs: number): void {
    const changed = [...loads].filter((load) => this.#transition(load, event, nowMs));
    if (changed.length === 0) return;
    this.#service.healthChanged(changed.filter(({ ejection }) => ejection === undefined));
  }

  /** @returns whether the change affects where requests go */
  #transition(load: EndpointLoad, event: HealthEvent, nowMs: number): boolean {
    const former = load.health;
    const next = nextHealth(former, event, nowMs);
    load.health = next;
    if (next.state === former.state && next.cause === former.cause)
      return next.spills !== former.spills;
    if (former.cause === undefined && next.cause !== undefined) this.#service.stats.ejections += 1;
    if (next !== SERVING) this.doubted.add(load);
    else if (this.doubted.delete(load) && this.doubted.size === 0) {
      this.#formerRate = undefined;
      this.#strainedSinceMs = Number.POSITIVE_INFINITY;
      this.#overloadedAtMs = Number.NEGATIVE_INFINITY;
      this.trials.requests = REQUESTS_PER_TRIAL;
      this.evidence.operations.moveEnded();
    }
    return true;
  }
}

function isPeer(one: EndpointLoad, other: EndpointLoad): boolean {
  return one !== other && one.endpoint.priority === other.endpoint.priority;
}

/** Whether an ejected endpoint has begun a response that may stay open for hours. */
function isStreaming({ answeredAtMs, failedAtMs, health }: EndpointLoad, nowMs: number): boolean {
  const isNew = needsTrial(health) && answeredAtMs > Math.max(failedAtMs, health.sinceMs);
  return isNew && nowMs - answeredAtMs >= MOMENT_MS;
}
