import { Pool } from "undici";
import { seededRandom } from "../../support/determinism/seeded-random.ts";

/** Sends requests at random times, without waiting for earlier responses. Times use `performance.now()`. */
export class OpenLoopLoad {
  requests = 0;
  readonly failures: string[] = [];
  readonly #pool: Pool;
  readonly #sent: { readonly dueAtMs: number; tookMs: number }[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(origin: string, perSecond: number) {
    this.#pool = new Pool(origin);
    const random = seededRandom(1);
    let dueAtMs = performance.now();
    this.#timer = setInterval(() => {
      while (dueAtMs <= performance.now()) {
        void this.#send(dueAtMs);
        dueAtMs -= (Math.log(1 - random()) * 1_000) / perSecond;
      }
    }, 2);
  }

  /** The p99 latency, measured from the scheduled send time, of requests in the window. Call it after `finish`. */
  p99Ms(fromMs: number, untilMs: number): number {
    const times = this.#sent
      .filter(({ dueAtMs }) => dueAtMs >= fromMs && dueAtMs < untilMs)
      .map(({ tookMs }) => tookMs);
    return times.sort((a, b) => a - b)[Math.ceil(0.99 * times.length) - 1] ?? Number.NaN;
  }

  /** Stops sending, and waits for the requests in flight. */
  async finish(): Promise<void> {
    clearInterval(this.#timer);
    if (!this.#pool.closed) await this.#pool.close();
  }

  async #send(dueAtMs: number): Promise<void> {
    const sent = { dueAtMs, tookMs: Number.POSITIVE_INFINITY };
    this.#sent.push(sent);
    this.requests += 1;
    try {
      const { statusCode, body } = await this.#pool.request({ method: "GET", path: "/" });
      await body.dump();
      if (statusCode !== 200) this.failures.push(`status ${statusCode}`);
      sent.tookMs = performance.now() - dueAtMs;
    } catch (error) {
      this.failures.push(String(error));
    }
  }
}
