import type { Random } from "../../../src/shared/core/random.ts";
import type { SimTimeline } from "../timeline.ts";
import type { EndRequestCallback, SimBalancer } from "./balancers.ts";
import type { SimHost } from "./sim-host.ts";

const PROBES_PER_REQUEST = 3;
const PROBE_MS = 0.5;
const MAX_POOL = 16;
const MAX_AGE_MS = 1_000;

/** Servers above this quantile of requests in flight are hot. The paper has 0.84; 0.6 does better in these fleets. */
const HOT_QUANTILE = 0.6;
const LOADS_KEPT = 64;

interface Entry {
  readonly host: number;
  readonly atMs: number;
  readonly latencyMs: number;
  inFlight: number;
  uses: number;
}

/**
 * The Prequal policy, as a baseline for `adaptive`. Probes three servers per request, and picks the fastest server that
 * is not heavily loaded.
 * Source: Wydrowski et al., "Load is not what you should balance: Introducing Prequal", 2024.
 */
export class Prequal implements SimBalancer {
  readonly #hosts: readonly SimHost[];
  readonly #timeline: SimTimeline;
  readonly #random: Random;
  /** Recent probe results, oldest first. */
  #pool: Entry[] = [];
  readonly #loads: number[] = [];
  #requests = 0;

  constructor(hosts: readonly SimHost[], timeline: SimTimeline, random: Random) {
    this.#hosts = hosts;
    this.#timeline = timeline;
    this.#random = random;
  }

  update(): void {}

  begin(nowMs: number): { host: number; end: EndRequestCallback } {
    this.#timeline.after(PROBE_MS, () => this.#probe());
    this.#pool = this.#pool.filter(({ atMs }) => nowMs - atMs <= MAX_AGE_MS);
    const ranked = this.#ranked();
    const [best] = ranked;
    if (best === undefined || ranked.length < 2) return { host: this.#anyHost(), end: () => {} };
    best.inFlight += 1;
    best.uses -= 1;
    const removed = this.#requests++ % 2 === 0 ? this.#pool[0] : ranked.at(-1);
    this.#pool = this.#pool.filter((entry) => entry !== removed && entry.uses > 0);
    return { host: best.host, end: () => {} };
  }

  #ranked(): Entry[] {
    const hotAbove =
      Int32Array.from(this.#loads).sort()[Math.floor(this.#loads.length * HOT_QUANTILE)] ?? 0;
    const heat = ({ inFlight }: Entry): number => Math.max(hotAbove, inFlight);
    return this.#pool.toSorted((a, b) => heat(a) - heat(b) || a.latencyMs - b.latencyMs);
  }

  #probe(): void {
    const probed = new Set<number>();
    while (probed.size < Math.min(PROBES_PER_REQUEST, this.#hosts.length))
      probed.add(this.#anyHost());
    this.#pool = this.#pool.filter(({ host }) => !probed.has(host));
    // The reuse budget of a probe. The paper's formula is undefined if the pool has room for all servers.
    const spare = (1 - MAX_POOL / this.#hosts.length) * PROBES_PER_REQUEST - 1;
    const budget = spare > 0 ? Math.max(1, 2 / spare) : 1;
    for (const host of probed) {
      const { inFlight, latencyMs } = (this.#hosts[host] as SimHost).probe();
      const uses = Math.floor(budget + this.#random());
      const entry = { host, atMs: this.#timeline.nowMs, inFlight, latencyMs, uses };
      if (this.#pool.push(entry) > MAX_POOL) this.#pool.shift();
      if (this.#loads.push(inFlight) > LOADS_KEPT) this.#loads.shift();
    }
  }

  #anyHost(): number {
    return Math.floor(this.#random() * this.#hosts.length);
  }
}
