import type { Ejection, EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import {
  type Alternatives,
  alternativesAmong,
  failsUnusually,
  isEjectionHarmful,
  OUTLIER_FAILURES,
} from "../../core/balancing/outlier-evidence.ts";
import {
  ejectionMs,
  failuresInARow,
  LONGEST_EJECTION_MS,
} from "../../core/resilience/ejection-time.ts";

/** The threshold under a hashing policy if one of several clients caused all failures. It exceeds how often a user reloads a broken page. */
export const ONE_CLIENT_FAILURES = 25;

/** Ejecting a larger share of the endpoints needs stronger evidence. Source: Envoy, `max_ejection_percent`. */
const USUAL_SHARE = 0.1;

/** The first ejection lasts 4 s, because a program that fails requests usually needs longer than one that is starting. */
const FIRST_STEP = 2;

/** Trials may fail, so they take only one request in this many, unless an endpoint has had none for the longest ejection time. */
export const REQUESTS_PER_TRIAL = 100;

/** Agents need no jitter, because each has seen different requests fail. */
const NO_JITTER = (): number => 0;

const NEVER = Number.NEGATIVE_INFINITY;

interface Service {
  readonly candidates: readonly EndpointLoad[];
  readonly usable: readonly EndpointLoad[];
  readonly endpointCount: number;
  readonly isHashing: boolean;
  /** Returns the usable endpoints of another service, to which a Route sends the requests that this one cannot take. */
  fallback: (() => readonly EndpointLoad[]) | undefined;
  loadOf(id: string): EndpointLoad | undefined;
  eject(load: EndpointLoad, ejection: Ejection): void;
  restore(load: EndpointLoad): void;
  selectAgain(): void;
}

interface History {
  /** Ejections without a recovery between them. */
  ejections: number;
  why: string;
  /** When its next trial is due, or when its last ejection ended. */
  returnsAtMs: number;
  /** When its latest trial request began. It is Infinity before the first trial of an ejection. */
  trialAtMs: number;
  /** Under a hashing policy: the key of its last request. */
  key: number | undefined;
  hasSeveralClients: boolean;
  /** Whether its row of failures has several keys. */
  failsSeveralClients: boolean;
}

/**
 * Ejects endpoints that accept requests and fail them, while an alternative does not. After its ejection time, an endpoint gets one
 * trial request, and returns only when its application has answered.
 */
export class Outliers {
  readonly #service: Service;
  /** Includes the endpoints that wait for a trial request. */
  readonly #ejected = new Set<EndpointLoad>();
  readonly #histories = new WeakMap<EndpointLoad, History>();
  /** The alternatives at the first of the current ejections. Later ones would hide a gradual cascade. */
  #former: Alternatives | undefined;
  #nextTrialAtMs = Number.POSITIVE_INFINITY;
  /** The requests that must pass before the next trial. */
  #requestsToTrial = 0;
  #reviewedAtMs = NEVER;

  constructor(service: Service) {
    this.#service = service;
  }

  /** A hashing policy picked an endpoint for a client. */
  pickedFor(load: EndpointLoad, key: number): void {
    const history = this.#historyOf(load);
    const isOther = key !== (history.key ?? key);
    history.hasSeveralClients ||= isOther;
    history.failsSeveralClients =
      load.failuresInARow > 0 && (history.failsSeveralClients || isOther);
    history.key = key;
  }

  /** An attempt failed, and `load` counts it already. */
  failed(load: EndpointLoad, nowMs: number): void {
    if (load.ejection !== undefined || load.isOnTrial || this.#endedIfHarmful(nowMs)) return;
    const { isHashing, candidates, endpointCount } = this.#service;
    const { hasSeveralClients, failsSeveralClients } = this.#historyOf(load);
    const isOneClient = isHashing && hasSeveralClients && !failsSeveralClients;
    if (load.failuresInARow < (isOneClient ? ONE_CLIENT_FAILURES : OUTLIER_FAILURES)) return;
    const alternatives = this.#alternatives(nowMs, load);
    const isDrastic =
      candidates.length === 1 ||
      this.#ejected.size >= Math.max(1, Math.floor(endpointCount * USUAL_SHARE));
    if (alternatives === undefined || !failsUnusually(load, alternatives, isDrastic)) return;
    this.#former ??= alternatives;
    this.#eject(load, nowMs);
  }

  /** The application of an endpoint has answered a request that began at `beganAtMs`. */
  answered(load: EndpointLoad, beganAtMs: number, nowMs: number): void {
    // The next failure finds the fallback again, if the Route still has one.
    if (this.#ejected.size === 0) this.#service.fallback = undefined;
    if (!load.isUnproven || load.isUnreachable) return;
    if (!this.#ejected.has(load)) {
      load.isUnproven = false;
      this.#service.selectAgain();
    } else if (beganAtMs >= this.#historyOf(load).trialAtMs) this.recover(load, nowMs);
  }

  /** Lets an endpoint compete for one request. The policy picks that request, so that a trial breaks no affinity. */
  offerTrial(load: EndpointLoad): void {
    this.#ejected.add(load);
    this.#historyOf(load).returnsAtMs = Number.POSITIVE_INFINITY;
    load.isOnTrial = true;
    load.isUnproven = true;
    this.#service.restore(load);
  }

  /** Keeps further requests away, because the endpoint may hang. The failure of the trial then changes nothing. */
  trialBegan(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections += 1;
    history.trialAtMs = nowMs;
    load.isOnTrial = false;
    load.ejection = this.#ejectionOf(history, nowMs);
    this.#service.selectAgain();
  }

  /** Returns an endpoint to full service. */
  recover(load: EndpointLoad, nowMs: number): void {
    const wasCandidate = load.ejection === undefined;
    load.isUnproven = false;
    // Endpoints often recover together.
    this.#requestsToTrial = 0;
    this.#nextTrialAtMs = nowMs;
    this.#return(load, nowMs);
    if (wasCandidate) this.#service.selectAgain();
  }

  /** Forgets endpoints that have left, and those that are back for another reason. */
  forgetLeft(): void {
    for (const load of this.#ejected) {
      const isOut = load.isOnTrial || load.ejection?.untilMs !== undefined;
      if (!isOut || this.#service.loadOf(load.endpoint.id) !== load) this.#forget(load, NEVER);
    }
  }

  /** Call it before each choice of an endpoint or a backend. */
  review(nowMs: number): void {
    // This service sees no failures of its fallback.
    if (this.#service.fallback !== undefined) this.#endedIfHarmful(nowMs);
    // The choices for one request have the same time.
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
    // A trial that has become a stream may not end for hours.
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

  #alternatives(nowMs: number, except?: EndpointLoad): Alternatives | undefined {
    const { usable, fallback } = this.#service;
    return alternativesAmong(fallback ? joined(usable, fallback()) : usable, nowMs, except);
  }

  #endedIfHarmful(nowMs: number): boolean {
    if (this.#former === undefined) return false;
    if (!isEjectionHarmful(this.#former, this.#alternatives(nowMs))) return false;
    for (const load of this.#ejected) this.#return(load, nowMs);
    return true;
  }

  #eject(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections = failuresInARow(history.ejections, nowMs - history.returnsAtMs);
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

  /** An ejection that ends early does not lengthen the next one. */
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

/** Copies neither list, because each request compares only the first few endpoints. */
function* joined<Item>(first: readonly Item[], second: readonly Item[]): Iterable<Item> {
  yield* first;
  yield* second;
}
