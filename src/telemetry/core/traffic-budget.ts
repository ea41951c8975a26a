import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import type { RowDropsOf } from "./bounded-table.ts";
import type { ServiceTraffic } from "./traffic-report.ts";
import { TrafficTally } from "./traffic-tally.ts";

/** Every replica processes the rows of all replicas. This many from each of three take about a fifth of its core. */
export const MAX_ROWS_PER_SECOND = 20_000;

/** The cost of a sum apart from its rows, in rows. */
const ROWS_PER_SUM = 4;

/** Adding up the rows of single instances is expensive too, so a replica checks only this often whether they fit again. */
const RECHECK_MS = 60_000;

const OVER_BUDGET = `the statistics exceed ${MAX_ROWS_PER_SECOND} rows per second`;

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

  /** @param isExempt whether a decision depends on the service's rows, such as a rollout */
  constructor(dropsOf: RowDropsOf, isExempt: (key: ServiceKey) => boolean) {
    this.#tally = new TrafficTally(dropsOf);
    this.#dropsOf = dropsOf;
    this.#isExempt = isExempt;
  }

  add(traffic: ServiceTraffic): void {
    const keepsInstances = this.#keepsInstances || this.#isExempt(keyOf(traffic));
    if (!keepsInstances)
      this.#dropsOf(keyOf(traffic))(`${OVER_BUDGET}, so single instances have no statistics`);
    this.#tally.add(traffic, keepsInstances);
  }

  /** Returns the sums since the last call. Call it once a second. */
  take(nowMs: number): ServiceTraffic[] {
    let sums = this.#tally.take();
    if (this.#keepsInstances && costOfAll(sums) > MAX_ROWS_PER_SECOND) {
      this.#keepsInstances = false;
      this.#recheckAtMs = nowMs + RECHECK_MS;
      for (const sum of sums) this.add(sum);
      sums = this.#tally.take();
    }
    this.#keepsInstances ||= nowMs >= this.#recheckAtMs;
    return costOfAll(sums) > MAX_ROWS_PER_SECOND ? this.#cut(sums) : sums;
  }

  /** The order by name makes all replicas keep nearly the same services. */
  #cut(sums: readonly ServiceTraffic[]): ServiceTraffic[] {
    const named = sums.map((sum) => ({ key: keyOf(sum), sum }));
    let left = MAX_ROWS_PER_SECOND;
    return named
      .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
      .flatMap(({ key, sum }) => {
        left -= costOf(sum);
        if (left >= 0 || this.#isExempt(key)) return sum;
        this.#dropsOf(key)(`${OVER_BUDGET}, so some services have no statistics`);
        // Operators decide on access rules by the lists of callers, which must stay complete.
        const hasCallers = sum.isServed && sum.callers.length + sum.openPorts.length > 0;
        return hasCallers ? { ...sum, endpoints: [], requests: [] } : [];
      });
  }
}

function keyOf({ namespace, service }: ServiceTraffic): ServiceKey {
  return serviceKey(namespace, service);
}

/** The rows of callers are recorded once for each second that they cover. */
function costOf({ isServed, seconds, endpoints, requests }: ServiceTraffic): number {
  return (ROWS_PER_SUM + endpoints.length + requests.length) * (isServed ? 1 : seconds);
}

function costOfAll(sums: readonly ServiceTraffic[]): number {
  return sums.reduce((total, sum) => total + costOf(sum), 0);
}
