import {
  type LimitDemand,
  type LimitShares,
  MAX_DEMANDS,
} from "../../routing/core/limits/limit-spec.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ServiceTable } from "../upstream/service-table.ts";

/** The agent's side of shared rate limits: reports the local demand, and applies the shares that it receives. */
export class SharedLimitSync {
  readonly #table: ServiceTable;
  readonly #clock: Clock;
  #takenAtMs: number;

  constructor(table: ServiceTable, clock: Clock) {
    this.#table = table;
    this.#clock = clock;
    this.#takenAtMs = clock.nowMs();
  }

  /**
   * Returns the demand since the last call. Call this only while connected, so that shares stay fixed during an outage.
   * @param isOfAllRates includes unshared caller-side limits, so that an agent can divide them among its processes
   */
  takeDemand(isOfAllRates = false): (LimitDemand & { rate: number; isShared: boolean })[] {
    const nowMs = this.#clock.nowMs();
    const elapsedMs = nowMs - this.#takenAtMs;
    this.#takenAtMs = nowMs;
    const shared = [];
    for (const { key: service, limits } of this.#table.inUse()) {
      for (const { limiter } of limits?.rates ?? [])
        if (limiter.spec.shared || (isOfAllRates && limiter.spec.at !== "instances"))
          shared.push({ service, limiter });
    }
    const most = Math.max(1, Math.floor(MAX_DEMANDS / shared.length));
    return shared
      .flatMap(({ service, limiter }) =>
        limiter.takeDemand(elapsedMs, most).map((one) => ({
          ...one,
          service,
          limit: limiter.spec.name,
          rate: limiter.spec.perSecond,
          isShared: limiter.spec.shared === true,
        })),
      )
      .slice(0, MAX_DEMANDS);
  }

  apply({ shares, toWatch }: LimitShares): void {
    for (const { service, limit, key, share } of shares) {
      const rates = this.#table.entry(service)?.upstream.limits?.rates;
      rates?.find(({ limiter }) => limiter.spec.name === limit)?.limiter.setShare(key, share);
    }
    for (const { namespace, service } of toWatch.map(splitServiceKey))
      this.#table.subscribe(namespace, service);
  }
}
