import { hash64 } from "../../../shared/core/hash.ts";
import { TokenBucket } from "../../../shared/core/token-bucket.ts";
import type { RateSpec } from "./limit-spec.ts";

/**
 * Bounds memory, because clients choose the keys. A full map is replaced, but is kept for one more generation, so that
 * active keys survive.
 */
const MAX_KEYS = 5_000;

/** The weight of the latest second in the smoothed demand. A lower value is steadier but reacts more slowly. */
const SMOOTHING = 0.5;

/** Demand below this rate per second is not reported, so a key drops out after a few idle seconds. */
const LEAST_DEMAND = 0.01;

/** Longer keys are replaced by their hash. */
const MAX_KEY_LENGTH = 64;

export class KeyRateBudget {
  readonly bucket = new TokenBucket();
  /** This agent's share of a shared rate; 1 until the control plane assigns a share. */
  share = 1;
  /** Requests since the last report. */
  count = 0;
  demand = 0;
}

export class RateLimiter {
  readonly spec: RateSpec;
  refusedCount = 0;
  #recent = new Map<string, KeyRateBudget>();
  #older = new Map<string, KeyRateBudget>();
  /** The allowances in the last demand report, by hashed key. */
  #reported = new Map<string, KeyRateBudget>();

  constructor(spec: RateSpec) {
    this.spec = spec;
  }

  allowanceOf(value: string): KeyRateBudget {
    const key = value.length > MAX_KEY_LENGTH ? hashOf(value) : value;
    const known = this.#recent.get(key);
    if (known !== undefined) return known;
    const allowance = this.#older.get(key) ?? new KeyRateBudget();
    this.#older.delete(key);
    if (this.#recent.size >= MAX_KEYS) [this.#older, this.#recent] = [this.#recent, new Map()];
    // Copy the key, because a sliced string would keep the request's whole header block in memory.
    this.#recent.set([...key].join(""), allowance);
    return allowance;
  }

  /** @returns 0 if a request may pass now, otherwise the milliseconds to wait */
  waitMs({ bucket, share }: KeyRateBudget, nowMs: number): number {
    return bucket.waitMs(this.spec.perSecond * share, this.#burst(share), nowMs);
  }

  take({ bucket, share }: KeyRateBudget, nowMs: number): void {
    bucket.take(this.spec.perSecond * share, this.#burst(share), nowMs);
  }

  /** Returns the demand of the busiest keys since the last call. Resets the share of idle keys. */
  takeDemand(elapsedMs: number, most: number): { key: string; perSecond: number }[] {
    const busy: [string, KeyRateBudget][] = [];
    for (const entry of [...this.#older, ...this.#recent]) {
      const [, one] = entry;
      const perSecond = (1_000 * one.count) / Math.max(1, elapsedMs);
      one.demand = one.demand === 0 ? perSecond : one.demand + SMOOTHING * (perSecond - one.demand);
      one.count = 0;
      if (one.demand >= LEAST_DEMAND) busy.push(entry);
      else [one.demand, one.share] = [0, 1];
    }
    const busiest = busy.sort(([, a], [, b]) => b.demand - a.demand).slice(0, most);
    this.#reported = new Map(busiest.map(([key, one]) => [key && hashOf(key), one]));
    return Array.from(this.#reported, ([key, { demand }]) => ({ key, perSecond: demand }));
  }

  /** @param key a hashed key from the last `takeDemand` */
  setShare(key: string, share: number): void {
    const allowance = this.#reported.get(key);
    if (allowance !== undefined && share > 0 && share <= 1) allowance.share = share;
  }

  /**
   * Returns the token bucket size for a share. A size of at least 2 is preferred, because a bucket of size 1 loses
   * refills between requests.
   */
  #burst(share: number): number {
    const { burst, perSecond } = this.spec;
    if (share === 1) return burst ?? Math.max(1, perSecond);
    return Math.max(1, Math.min(burst ?? 2, 2), (burst ?? perSecond) * share);
  }
}

function hashOf(value: string): string {
  return hash64(value).toString(36);
}
