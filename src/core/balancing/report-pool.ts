import type { Random } from "../model/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { LoadReport } from "./load-report.ts";
import { beyond, Mean } from "./mean.ts";
import { claimsOwedTurns, passTurn } from "./owed-turns.ts";
import { isOfSimilarWeight, weightOf, withoutZeroWeights } from "./weights.ts";

/** How many endpoints may have a report in the pool. */
export const MAX_REPORTS = 16;

/** With fewer there is no choice between reports. */
const MIN_REPORTS = 2;

/** An older report says little, and keeps a client at the few endpoints that it knows. */
const MAX_AGE_MS = 1_000;

/** The same when the pool has room for all endpoints: a client that sends two requests a second has no newer ones. */
const MAX_AGE_OF_ALL_MS = 10_000;

/** After this time a report would say no more than that the load is as usual. */
const FADE_MS = 12_000;

/** How many reports the usual values go back. */
const REPORTS = 50;

/** With fewer requests in flight most endpoints are idle, and their reports differ by chance. */
const MIN_USUAL_LOAD = 1 / 3;

/** Even then, an endpoint stands out that reports this cost. An idle one has 1. */
const STRIKING_COST = 3;

/** Logarithms of times, and error rates, that differ by less are equal. */
const TIME_TOLERANCE = 0.15;
const ERROR_TOLERANCE = 0.1;

/** Below 1, because a program that only waits seems the slower, the fewer requests it has: it would never get more. */
const SLOWNESS_POWER = 0.65;

/** A claim to be faster than others gains little: when it is wrong, the endpoint gets more than it can do. */
const MIN_CLAIMED_SLOWNESS = 0.85;

/** So many owed turns outweigh one request in flight. More than for a client's own requests, since a report counts all. */
const TURNS_PER_REQUEST = 20;

/** With `?.` instead, V8 would allocate each number that is read. */
const NO_REPORT: LoadReport = { inFlight: 0, idleMs: 0, errorRate: 0 };

/** Costs are whole numbers of this part of a request: V8 allocates 16 bytes for any other number that a function returns. */
const PARTS = 1_024;
const MAX_COST = 2 ** 30 - 1;

/**
 * The newest reports of a service's endpoints. Each informs one decision, because the response to that request brings the
 * next one: so clients do not all follow the same report. All constants come from simulation; see docs/reference/balancing.md.
 */
export class ReportPool {
  /** Oldest first, each endpoint once. */
  readonly #loads: EndpointLoad[] = [];
  /** Not of logarithms: endpoints that claim to be very fast would make the honest ones seem slow. */
  readonly #usualIdleMs = new Mean();
  readonly #usualLoadPerWeight = new Mean();
  /** Rises slowly, so that requests have left a failing endpoint before its errors seem usual. */
  readonly #usualErrorRate = new Mean(0, REPORTS);
  #maxAgeMs = MAX_AGE_MS;
  /** Of the pick that is under way. */
  #nowMs = 0;

  /** Call it when `load.report` is new. One absurd report hardly moves what is usual. */
  add(load: EndpointLoad, report: LoadReport): void {
    const weight = weightOf(load);
    const mostLoad = 2 * this.#usualLoadPerWeight.value + 4 / weight;
    const requests = Math.max(Math.round(report.inFlight), load.inFlight - 1);
    this.#usualLoadPerWeight.add(Math.min(mostLoad, requests / weight), REPORTS);
    let slowness = 1;
    if (report.idleMs > 0) {
      const usualMs = this.#usualIdleMs.value || report.idleMs;
      slowness = Math.exp(
        SLOWNESS_POWER * beyond(Math.log(report.idleMs / usualMs), TIME_TOLERANCE),
      );
      this.#usualIdleMs.add(Math.min(report.idleMs, 2 * usualMs), REPORTS);
    }
    const moreErrors = report.errorRate - this.#usualErrorRate.value - ERROR_TOLERANCE;
    this.#usualErrorRate.add(report.errorRate - Math.max(0, moreErrors), REPORTS);
    // Errors weigh more than load: an endpoint that fails at once is always idle.
    load.reportedCost =
      Math.max(MIN_CLAIMED_SLOWNESS, slowness) / (1 - Math.max(0, moreErrors)) ** 3;
    const known = this.#loads.indexOf(load);
    if (known >= 0) this.#remove(known);
    else if (this.#loads.length === MAX_REPORTS) this.#remove(0);
    this.#loads.push(load);
  }

  update(candidates: readonly EndpointLoad[]): void {
    const kept = withoutZeroWeights(candidates);
    this.#maxAgeMs = kept.length <= MAX_REPORTS ? MAX_AGE_OF_ALL_MS : MAX_AGE_MS;
    for (let i = this.#loads.length - 1; i >= 0; i--) {
      if (!kept.includes(this.#loads[i] as EndpointLoad)) this.#remove(i);
    }
  }

  /** Whether reports can tell a better endpoint than the one whose turn it is. */
  canAdvise(holder: EndpointLoad, nowMs: number): boolean {
    this.#nowMs = nowMs;
    for (let oldest = this.#loads[0]; oldest !== undefined; oldest = this.#loads[0]) {
      if (nowMs - oldest.reportedAtMs <= this.#maxAgeMs) break;
      this.#remove(0);
    }
    if (this.#loads.length < MIN_REPORTS) return false;
    if (this.#usualLoadPerWeight.value * weightOf(holder) >= MIN_USUAL_LOAD) return true;
    return ((holder.report ?? NO_REPORT).inFlight + 1) * holder.reportedCost >= STRIKING_COST;
  }

  /** @returns the endpoint of a similar weight with the least load; the holder of the turn while it is probably as good */
  take(holder: EndpointLoad, random: Random): EndpointLoad {
    const countsOwed = claimsOwedTurns(holder);
    const own = this.#loads.indexOf(holder);
    let best = own;
    let least = this.#costOf(holder, own >= 0, countsOwed);
    let ties = 0;
    for (let i = 0; i < this.#loads.length; i++) {
      const load = this.#loads[i] as EndpointLoad;
      if (i === own || load.isFailing || !isOfSimilarWeight(load, holder)) continue;
      const cost = this.#costOf(load, true, countsOwed);
      if (cost > least || (cost === least && best === own)) continue;
      ties = cost < least ? 1 : ties + 1;
      least = cost;
      if (random() * ties < 1) best = i;
    }
    const picked = best < 0 ? undefined : this.#loads[best];
    if (picked === undefined) return holder;
    this.#remove(best);
    picked.isReportUsed = true;
    return picked === holder ? holder : passTurn(holder, picked);
  }

  #costOf(load: EndpointLoad, hasReport: boolean, countsOwed: boolean): number {
    const usual = this.#usualLoadPerWeight.value * weightOf(load);
    const fresh = (load.report ?? NO_REPORT).inFlight;
    const faded = (this.#nowMs - load.reportedAtMs) / FADE_MS;
    // Without a report it is taken to have somewhat more than usual.
    const reported = hasReport
      ? fresh + (usual - fresh) * faded
      : Math.floor(usual + 1 + Math.sqrt(usual) / 2);
    // All that are idle are equally good.
    const requests = Math.max(reported < 1 ? 0 : reported, load.inFlight) + 1;
    const stillFails = load.isFailing && this.#nowMs - load.reportedAtMs <= MAX_AGE_OF_ALL_MS;
    const each = hasReport || stillFails ? load.reportedCost : 1;
    // What this client measured itself exposes an endpoint that claims to be idle.
    const cost = (requests * each) / (load.reliability * Math.min(1, load.speed));
    // In halves, so that a few owed turns break no ties.
    const owed = countsOwed ? Math.trunc((2 * load.owedTurns) / TURNS_PER_REQUEST) / 2 : 0;
    return Math.min(MAX_COST, (cost - owed) * PARTS) | 0;
  }

  #remove(index: number): void {
    // For so few much faster than `splice`, which also allocates.
    for (let i = index + 1; i < this.#loads.length; i++) {
      this.#loads[i - 1] = this.#loads[i] as EndpointLoad;
    }
    this.#loads.pop();
  }
}
