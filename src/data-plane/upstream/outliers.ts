import type { Ejection, EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { ejectionMs, failuresInARow } from "../../core/resilience/ejection-time.ts";

/** Failed requests in a row that make an endpoint an outlier. Source: Envoy, `consecutive_5xx`. */
export const OUTLIER_FAILURES = 5;

/** The same when one client caused them all, under a hashing policy: more than a user reloads a broken page. */
export const ONE_CLIENT_FAILURES = 25;

/** More at once are no outliers: what they have in common has failed. Source: Envoy, `max_ejection_percent`. */
const MAX_SHARE = 0.1;

/** A row of failures that the others would have with a higher probability may be chance. */
const MAX_CHANCE = 0.001;

/** So much more failures at the others after an ejection: they cannot take the load, or the outlier was only the first. */
const HARMFUL_RISE = 0.15;

/** Enough to know how the others do. */
const MAX_COMPARED = 16;

/** Begins with 4 s: a program that fails its requests mostly needs longer than one that just starts. */
const FIRST_STEP = 2;

/** Agents need none: each has seen other requests fail. */
const NO_JITTER = (): number => 0;

interface Service {
  readonly candidates: readonly EndpointLoad[];
  readonly endpointCount: number;
  readonly isHashing: boolean;
  loadOf(id: string): EndpointLoad | undefined;
  eject(load: EndpointLoad, ejection: Ejection): void;
  restore(load: EndpointLoad): void;
}

interface History {
  /** Ejections without a recovery between them. */
  ejections: number;
  returnsAtMs: number;
  /** Under a hashing policy: the key of its last request, and whether its row of failures has several. */
  key: number;
  hasSeveralKeys: boolean;
}

/**
 * Ejects endpoints that accept requests and fail them, while the others do not. Time brings them back; one more failure
 * takes them out again, for longer.
 */
export class Outliers {
  readonly #service: Service;
  readonly #ejected = new Set<EndpointLoad>();
  readonly #histories = new WeakMap<EndpointLoad, History>();
  /** Failure rate of the other endpoints at the last ejection. */
  #formerRate = 0;
  /** When the next one is due: the request path compares this with the time. */
  nextReturnMs = Number.POSITIVE_INFINITY;

  constructor(service: Service) {
    this.#service = service;
  }

  /** A hashing policy picked an endpoint for a client. */
  pickedFor(load: EndpointLoad, key: number): void {
    const history = this.#historyOf(load);
    history.hasSeveralKeys =
      load.failuresInARow > 0 && (history.hasSeveralKeys || key !== history.key);
    history.key = key;
  }

  /** An attempt failed, and `load` counts it already. */
  failed(load: EndpointLoad, nowMs: number): void {
    if (load.ejection !== undefined) return;
    if (this.#ejected.size > 0 && this.#failureRate() > this.#formerRate + HARMFUL_RISE) {
      this.restoreDue(Number.POSITIVE_INFINITY);
    } else if (this.#isOutlier(load)) this.#eject(load, nowMs);
  }

  /** Forgets endpoints that have left, and those that are back for another reason. */
  forgetLeft(): void {
    for (const load of this.#ejected) {
      const isOut = load.ejection?.untilMs !== undefined;
      if (!isOut || this.#service.loadOf(load.endpoint.id) !== load) this.#ejected.delete(load);
    }
    this.#findNext();
  }

  restoreDue(nowMs: number): void {
    for (const load of this.#ejected) {
      if (this.#historyOf(load).returnsAtMs > nowMs) continue;
      this.#ejected.delete(load);
      this.#service.restore(load);
    }
    this.#findNext();
  }

  #isOutlier(load: EndpointLoad): boolean {
    const { endpointCount, isHashing } = this.#service;
    const isOneClient = isHashing && !this.#historyOf(load).hasSeveralKeys;
    if (load.failuresInARow < (isOneClient ? ONE_CLIENT_FAILURES : OUTLIER_FAILURES)) return false;
    if (this.#ejected.size >= Math.max(1, Math.floor(endpointCount * MAX_SHARE))) return false;
    return this.#failureRate(load) ** load.failuresInARow < MAX_CHANCE;
  }

  #eject(load: EndpointLoad, nowMs: number): void {
    const history = this.#historyOf(load);
    history.ejections = failuresInARow(history.ejections, nowMs - history.returnsAtMs);
    history.returnsAtMs = nowMs + ejectionMs(history.ejections + FIRST_STEP, NO_JITTER);
    this.#formerRate = this.#failureRate(load);
    this.#ejected.add(load);
    this.#findNext();
    const why = `${load.failuresInARow} requests in a row failed`;
    this.#service.eject(load, { why, sinceMs: nowMs, untilMs: history.returnsAtMs });
  }

  /** Of the candidates; 1 without any. A row of failures shows what an average would only later. */
  #failureRate(except?: EndpointLoad): number {
    let sum = 0;
    let count = 0;
    for (const load of this.#service.candidates) {
      if (load === except) continue;
      const inARow =
        except === undefined ? 0 : load.failuresInARow / (load.failuresInARow + OUTLIER_FAILURES);
      sum += Math.max(1 - load.successRate, inARow);
      if (++count === MAX_COMPARED) break;
    }
    return count === 0 ? 1 : sum / count;
  }

  #historyOf(load: EndpointLoad): History {
    const known = this.#histories.get(load);
    if (known !== undefined) return known;
    const never = Number.NEGATIVE_INFINITY;
    const history = { ejections: 0, returnsAtMs: never, key: 0, hasSeveralKeys: false };
    this.#histories.set(load, history);
    return history;
  }

  #findNext(): void {
    this.nextReturnMs = Number.POSITIVE_INFINITY;
    for (const load of this.#ejected) {
      this.nextReturnMs = Math.min(this.nextReturnMs, this.#historyOf(load).returnsAtMs);
    }
  }
}
