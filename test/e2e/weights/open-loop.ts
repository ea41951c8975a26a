import { Pool } from "undici";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";

/** Sends requests at random times, without waiting for earlier responses. Times use `performance.now()`. */
export class OpenLoopLoad extends LoadLoop<void> {
  readonly #pool: Pool;
  /** A request without a response has taken infinitely long. */
  readonly #sent: { readonly dueAtMs: number; tookMs: number }[] = [];

  constructor(origin: string, perSecond: number) {
    super({ perSecond, random: seededRandom(1), tickMs: 2 }, (_, dueAtMs) => this.#get(dueAtMs));
    this.#pool = new Pool(origin);
  }

  /** The p99 latency, measured from the scheduled send time, of requests in the window. Call it after `stop`. */
  p99Ms(fromMs: number, untilMs: number): number {
    const times = this.#sent
      .filter(({ dueAtMs }) => dueAtMs >= fromMs && dueAtMs < untilMs)
      .map(({ tookMs }) => tookMs);
    return times.sort((a, b) => a - b)[Math.ceil(0.99 * times.length) - 1] ?? Number.NaN;
  }

  override async stop(): Promise<void> {
    await super.stop();
    if (!this.#pool.closed) await this.#pool.close();
  }

  async #get(dueAtMs: number): Promise<void> {
    const sent = { dueAtMs, tookMs: Number.POSITIVE_INFINITY };
    this.#sent.push(sent);
    const { statusCode, body } = await this.#pool.request({ method: "GET", path: "/" });
    await body.dump();
    sent.tookMs = performance.now() - dueAtMs;
    if (statusCode !== 200) throw new Error(`status ${statusCode}`);
  }
}
