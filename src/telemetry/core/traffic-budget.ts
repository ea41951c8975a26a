import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import type { RowDropsOf } from "./bounded-table.ts";
import { hasNoInstanceFailure } from "./request-rows.ts";
import type { ServiceTraffic } from "./traffic-report.ts";
import { TrafficTally } from "./traffic-tally.ts";

/** Every replica processes the rows of all replicas. This many from each of three take about a fifth of its core. */
const MAX_DETAILED_ROWS = 20_000;

/** Totals raise alarms, so they may take twice as much. */
const MAX_ROWS = 40_000;

/** The cost of a sum apart from its rows, in rows. */
const ROWS_PER_SUM = 4;

/** Adding up the rows of single instances is expensive too, so a replica checks only this often whether they fit again. */
const RECHECK_MS = 60_000;

const NO_INSTANCES = `the statistics exceed ${MAX_DETAILED_ROWS} rows per second, so single instances have none`;
const NO_TOTALS = `the totals exceed ${MAX_ROWS} rows per second, so some services have no statistics`;

/**
 * Adds up the reports of one replica's agents, and keeps statistics from taking the time that discovery needs. Beyond the
 * budget, services lose the rows of their instances. If that is not enough, the last services by name lose their totals.
 */
export class BudgetedTally {
  readonly #tally: TrafficTally;
  readonly #dropsOf: RowDropsOf;
  readonly #isExempt: (key: ServiceKey) => boolean;
  #keepsInstances = true;
  #recheckAtMs = 0;

  /** @param isExempt whether a decision such as a rollout depends on the service's rows, which then count for nothing */
  constructor(dropsOf: RowDropsOf, isExempt: (key: ServiceKey) => boolean) {
    this.#tally = new TrafficTally(dropsOf);
    this.#dropsOf = dropsOf;
    this.#isExempt = isExempt;
  }

  add(traffic: ServiceTraffic): void {
    const keepsInstances = this.#keepsInstances || this.#isExempt(keyOf(traffic));
    if (!keepsInstances) this.#dropsOf(keyOf(traffic))(NO_INSTANCES);
    this.#tally.add(traffic, keepsInstances);
  }

  /** Returns the sums since the last call. Call it once a second. */
  take(nowMs: number): ServiceTraffic[] {
    let sums = this.#tally.take();
    if (this.#keepsInstances && this.#costOfAll(sums) > MAX_DETAILED_ROWS) {
      this.#keepsInstances = false;
      this.#recheckAtMs = nowMs + RECHECK_MS;
      for (const sum of sums) this.add(sum);
      sums = this.#tally.take();
    }
    this.#keepsInstances ||= nowMs >= this.#recheckAtMs;
    return this.#costOfAll(sums) > MAX_ROWS ? this.#cut(sums) : sums;
  }

  #costOfAll(sums: readonly ServiceTraffic[]): number {
    return sums.reduce((total, sum) => total + (this.#isExempt(keyOf(sum)) ? 0 : costOf(sum)), 0);
  }

  /** The order by name makes all replicas keep nearly the same services. */
  #cut(sums: readonly ServiceTraffic[]): ServiceTraffic[] {
    let left = MAX_ROWS;
    return [...Map.groupBy(sums, keyOf)]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([key, ofService]) => {
        left -= this.#costOfAll(ofService);
        // A service without instances stays registered, and raises its alarm, only while its callers' failures are known.
        if (left >= 0 || this.#isExempt(key) || ofService.some(hasNoInstanceFailure))
          return ofService;
        this.#dropsOf(key)(NO_TOTALS);
        // Operators decide on access rules by the lists of callers, which must stay complete.
        return ofService
          .filter((sum) => sum.isServed && sum.callers.length > 0)
          .map((sum) => ({ ...sum, endpoints: [], requests: [] }));
      });
  }
}

function keyOf({ namespace, service }: ServiceTraffic): ServiceKey {
  return serviceKey(namespace, service);
}

/** With reports of several seconds, only a part of the callers reports in each second, and all their rows are kept. */
function costOf({ isServed, late, seconds, endpoints, requests }: ServiceTraffic): number {
  return (ROWS_PER_SUM + endpoints.length + requests.length) * (isServed || late ? 1 : seconds);
}
