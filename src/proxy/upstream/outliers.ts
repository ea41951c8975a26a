import {
  countConsecutiveFailures,
  ejectionMs,
  LONGEST_EJECTION_MS,
} from "../../balancing/core/ejection-time.ts";
import type { Ejection, EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import {
  type AlternativeFailureRates,
  isEjectionHarmful,
  isStreakSignificant,
  meanFailureRates,
  OUTLIER_FAILURE_STREAK,
} from "../../balancing/core/outlier-evidence.ts";

/**
 * Under a hashing policy, the number of failures that eject an endpoint if only one client is affected. The value
 * exceeds a user's typical number of page reloads.
 */
export const ONE_CLIENT_EJECT_AFTER = 25;

/** Ejecting a larger share of the endpoints needs stronger evidence. Source: Envoy, `max_ejection_percent`. */
const USUAL_SHARE = 0.1;

/** The initial backoff step: the first ejection lasts 4 s, as failing programs recover more slowly than starting ones. */
const FIRST_STEP = 2;

/** One request in this many may be a trial. An endpoint that has waited for the maximum ejection time always gets one. */
export const REQUESTS_PER_TRIAL = 100;

/** No jitter is needed, because each agent sees failures at different times. */
const NO_JITTER = (): number => 0;

const NEVER = Number.NEGATIVE_INFINITY;

interface Service {
  readonly candidates: readonly EndpointLoad[];
  readonly usable: readonly EndpointLoad[];
  readonly endpointCount: number;
  readonly isHashing: boolean;
  /** Returns the usable endpoints of the service to which a Route sends requests when this service is unavailable. */
  fallback: (() => readonly EndpointLoad[]) | undefined;
  loadOf(id: string): EndpointLoad | undefined;
  eject(load: EndpointLoad, ejection: Ejection): void;
  restore(load: EndpointLoad): void;
  selectAgain(): void;
}

interface History {
  /** The number of consecutive ejections. */
  ejections: number;
  why: string;
  /** While the endpoint is ejected, when its next trial is due. Otherwise, when its last ejection ended. */
  returnsAtMs: number;
  /** When the endpoint's latest trial request began. Infinity before the first trial of an ejection. */
  trialAtMs: number;
  /** The hash key of the endpoint's last request, under a hashing policy. */
  key: number | undefined;
  hasSeveralClients: boolean;
  /** Whether the endpoint's consecutive failures came from requests with different hash keys. */
  failsSeveralClients: boolean;
}

/**
 * Ejects endpoints that accept requests but fail them, provided that an alternative works. After the ejection time, an
 * endpoint gets one trial request, and is restored only when its application responds.
 */
export class OutlierDetector {
  readonly #service: Service;
  /** Includes endpoints that await a trial request. */
  readonly #ejected = new Set<EndpointLoad>();
  readonly #histories = new WeakMap<EndpointLoad, History>();
  /** The other endpoints' failure rates before the current ejections. A rise shows that the ejections overload them. */
  #former: AlternativeFailureRates | undefined;
  #nextTrialAtMs = Number.POSITIVE_INFINITY;
  #requestsToTrial = 0;
  #reviewedAtMs = NEVER;

  constructor(service: Service) {
    this.#service = service;
  }

  recordHashKey(load: EndpointLoad, key: number): void {
    const history = this.#historyOf(load);
    const isOther = key !== (history.key ?? key);
    history.hasSeveralClients ||= isOther;
    history.failsSeveralClients =
      load.failuresInARow > 0 && (history.failsSeveralClients || isOther);
    history.key = key;
  }

  /** Ejects the endpoint if its failures are unusual. `load` must already include the failed attempt. */
  failed(load: EndpointLoad, nowMs: number): void {
    if (load.ejection !== undefined || load.isOnTrial || this.#endedIfHarmful(nowMs)) return;
    const { isHashing, candidates, endpointCount } = this.#service;
    const { hasSeveralClients, failsSeveralClients } = this.#historyOf(load);
    const isOneClient = isHashing && hasSeveralClients && !failsSeveralClients;
    if (load.failuresInARow < (isOneClient ? ONE_CLIENT_EJECT_AFTER : OUTLIER_FAILURE_STREAK))
      return;
    const alternatives = this.#alternatives(nowMs, load);
    const isDrastic =
      candidates.length === 1 ||
      this.#ejected.size >= Math.max(1, Math.floor(endpointCount * USUAL_SHARE));
    if (alternatives === undefined || !isStreakSignificant(load, alternatives, isDrastic)) return;
    this.#former ??= alternatives;
    this.#eject(load, nowMs);
  }

  /** Records that an endpoint's application responded to a request that began at `beganAtMs`. */
  answered(load: EndpointLoad, beganAtMs: number, nowMs: number): void {
    // Clear the fallback while nothing is ejected. The next failure sets it again if the Route still names one.
    if (this.#ejected.size === 0) this.#service.fallback = undefined;
    if (!load.isUnproven || load.isUnreachable) return;
    if (!this.#ejected.has(load)) {
      load.isUnproven = false;
      this.#service.selectAgain();
    } else if (beganAtMs >= this.#historyOf(load).trialAtMs) this.recover(load, nowMs);
  }

  /** Makes an endpoint eligible for one trial request. The policy picks the request, which preserves affinity. */
  offerTrial(load: EndpointLoad): void {
    this.#ejected.add(load);
    this.#historyOf(load).returnsAtMs = Number.POSITIVE_INFINITY;
    load.isOnTrial = true;
    load.isUnproven = true;
    this.#service.restore(load);
  }

  /** Ejects the endpoint again while its trial request runs, in case it hangs. If the trial fails, it stays ejected. */
  trialBegan(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections += 1;
    history.trialAtMs = nowMs;
    load.isOnTrial = false;
    load.ejection = this.#ejectionOf(history, nowMs);
    this.#service.selectAgain();
  }

  recover(load: EndpointLoad, nowMs: number): void {
    const wasCandidate = load.ejection === undefined;
    load.isUnproven = false;
    // Allow the next trial immediately, because endpoints often recover together.
    this.#requestsToTrial = 0;
    this.#nextTrialAtMs = nowMs;
    this.#return(load, nowMs);
    if (wasCandidate) this.#service.selectAgain();
  }

  /** Drops the ejection state of endpoints that were removed, or restored by other means. */
  pruneEjections(): void {
    for (const load of this.#ejected) {
      const isOut = load.isOnTrial || load.ejection?.untilMs !== undefined;
      if (!isOut || this.#service.loadOf(load.endpoint.id) !== load) this.#forget(load, NEVER);
    }
  }

  /** Offers trials that are due. Call before each choice of an endpoint or a backend. */
  review(nowMs: number): void {
    // The fallback's failures are not reported to this service, so check its health here.
    if (this.#service.fallback !== undefined) this.#endedIfHarmful(nowMs);
    // Count each request once: all choices for one request share a timestamp.
    if (this.#requestsToTrial > 0 && nowMs !== this.#reviewedAtMs) {
      this.#reviewedAtMs = nowMs;
      if (--this.#requestsToTrial === 0) this.#nextTrialAtMs = nowMs;
    }
    if (nowMs < this.#nextTrialAtMs) return;
    this.#nextTrialAtMs = Number.POSITIVE_INFINITY;
    for (const load of this.#ejected) {
      if (load.isUnreachable) this.#forget(load, nowMs);
      else if (load.ejection !== undefined) this.#reviewOne(load, load.ejection, nowMs);
    }
  }

  #reviewOne(load: EndpointLoad, { sinceMs }: Ejection, nowMs: number): void {
    const { returnsAtMs, trialAtMs } = this.#historyOf(load);
    // Do not wait for a trial request to end once it has a response, because a stream may stay open for hours.
    const isStreaming = load.answeredAtMs >= trialAtMs && load.failedAtMs < trialAtMs;
    const mustWait = this.#requestsToTrial > 0 && !isStreaming;
    const dueAtMs = mustWait && returnsAtMs <= nowMs ? sinceMs + LONGEST_EJECTION_MS : returnsAtMs;
    if (dueAtMs > nowMs) this.#nextTrialAtMs = Math.min(this.#nextTrialAtMs, dueAtMs);
    else if (isStreaming) this.recover(load, nowMs);
    else {
      this.#requestsToTrial = REQUESTS_PER_TRIAL;
      this.offerTrial(load);
    }
  }

  #alternatives(nowMs: number, except?: EndpointLoad): AlternativeFailureRates | undefined {
    const { usable, fallback } = this.#service;
    return meanFailureRates(fallback ? joined(usable, fallback()) : usable, nowMs, except);
  }

  #endedIfHarmful(nowMs: number): boolean {
    if (this.#former === undefined) return false;
    if (!isEjectionHarmful(this.#former, this.#alternatives(nowMs))) return false;
    for (const load of this.#ejected) this.#return(load, nowMs);
    return true;
  }

  #eject(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections = countConsecutiveFailures(history.ejections, nowMs - history.returnsAtMs);
    history.trialAtMs = Number.POSITIVE_INFINITY;
    history.why = `${load.failuresInARow} requests in a row failed`;
    load.isUnproven = true;
    this.#ejected.add(load);
    this.#service.eject(load, this.#ejectionOf(history, nowMs));
  }

  #ejectionOf(history: History, nowMs: number): Ejection {
    history.returnsAtMs = nowMs + ejectionMs(history.ejections + FIRST_STEP, NO_JITTER);
    this.#nextTrialAtMs = Math.min(this.#nextTrialAtMs, history.returnsAtMs);
    return { why: history.why, sinceMs: nowMs, untilMs: history.returnsAtMs };
  }

  /** Restores an endpoint, and undoes one backoff step so that the next ejection is not longer. */
  #return(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections = Math.max(0, history.ejections - 1);
    this.#forget(load, nowMs);
    if (!load.isUnreachable) this.#service.restore(load);
  }

  #forget(load: EndpointLoad, returnedAtMs: number): void {
    this.#historyOf(load).returnsAtMs = returnedAtMs;
    this.#ejected.delete(load);
    load.isOnTrial = false;
    if (this.#ejected.size === 0) this.#former = undefined;
  }

  #historyOf(load: EndpointLoad): History {
    const known = this.#histories.get(load);
    if (known !== undefined) return known;
    const history = {
      ejections: 0,
      why: "its application has not answered since it was unreachable",
      returnsAtMs: NEVER,
      trialAtMs: Number.POSITIVE_INFINITY,
      key: undefined,
      hasSeveralClients: false,
      failsSeveralClients: false,
    };
    this.#histories.set(load, history);
    return history;
  }
}

/** Lazy, because each request compares only the first few endpoints. */
function* joined<Item>(first: readonly Item[], second: readonly Item[]): Iterable<Item> {
  yield* first;
  yield* second;
}
