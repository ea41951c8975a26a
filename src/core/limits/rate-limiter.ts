import { hash64 } from "../model/hash.ts";
import { TokenBucket } from "../model/token-bucket.ts";
import type { RateSpec } from "./limit-spec.ts";

/** Clients choose the keys. Two generations of this many are kept, so a key that is in use is never forgotten. */
const MAX_KEYS = 5_000;

/** Of the newest second in the demand. Lower would be steadier, and slower to follow a shift. */
const SMOOTHING = 0.5;

/** An agent that was idle for a few seconds reports no more. */
const LEAST_DEMAND = 0.01;

/** Longer values are kept as their hash. */
const MAX_KEY_LENGTH = 64;

/** The state of one key. */
export class Allowance {
  readonly bucket = new TokenBucket();
  /** Until the control plane says otherwise, an agent has all of a shared rate. */
  share = 1;
  /** Requests since the last report. */
  count = 0;
  demand = 0;
}

/** One rate of one agent. */
export class RateLimiter {
  readonly spec: RateSpec;
  refusedCount = 0;
  #recent = new Map<string, Allowance>();
  #older = new Map<string, Allowance>();
  /** By the keys of the last report. */
  #reported = new Map<string, Allowance>();

  constructor(spec: RateSpec) {
    this.spec = spec;
  }

  allowanceOf(value: string): Allowance {
    const key = value.length > MAX_KEY_LENGTH ? hashOf(value) : value;
    const known = this.#recent.get(key);
    if (known !== undefined) return known;
    const allowance = this.#older.get(key) ?? new Allowance();
    this.#older.delete(key);
    if (this.#recent.size >= MAX_KEYS) [this.#older, this.#recent] = [this.#recent, new Map()];
    // Copied, because a slice would keep its request's whole head alive.
    this.#recent.set([...key].join(""), allowance);
    return allowance;
  }

  /** @returns 0 when a request may pass, otherwise the milliseconds until one may */
  waitMs({ bucket, share }: Allowance, nowMs: number): number {
    return bucket.waitMs(this.spec.perSecond * share, this.#burst(share), nowMs);
  }

  take({ bucket, share }: Allowance, nowMs: number): void {
    bucket.take(this.spec.perSecond * share, this.#burst(share), nowMs);
  }

  /** The demand of the busiest keys since the last call. Keys that have gone quiet lose their share. */
  takeDemand(elapsedMs: number, most: number): { key: string; perSecond: number }[] {
    const busy: [string, Allowance][] = [];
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

  /** @param key as in the last report */
  setShare(key: string, share: number): void {
    const allowance = this.#reported.get(key);
    if (allowance !== undefined && share > 0 && share <= 1) allowance.share = share;
  }

  /** Above 1: a bucket that is full at one token loses what arrives between two requests. */
  #burst(share: number): number {
    const { burst, perSecond } = this.spec;
    if (share === 1) return burst ?? Math.max(1, perSecond);
    return Math.max(1, Math.min(burst ?? 2, 2), (burst ?? perSecond) * share);
  }
}

function hashOf(value: string): string {
  return hash64(value).toString(36);
}
