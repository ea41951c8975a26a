/** An open-loop load on the HTTP and the gRPC service, sent through the Weir library. */

import { credentials, Metadata } from "@grpc/grpc-js";
import { request } from "undici";
import type { Mesh } from "../../../src/apps/library/main.ts";
import { HealthClient } from "../../../src/gen/grpc/health/v1/health.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { type ClientReport, GRPC_SERVICE, HTTP_SERVICE } from "./library-protocol.ts";

const TICK_MS = 5;

/** Every 50th request is slow, and every 5th request is a POST, which cannot be retried. */
const SLOW_EVERY = 50;
const POST_EVERY = 5;

/** The timeout is longer than any response time, and shorter than a run. */
const CALL_TIMEOUT_MS = 10_000;

const MAX_FAILURES_KEPT = 10;

export class LibraryLoad {
  readonly #mesh: Mesh;
  readonly #checks = new HealthClient(`weir:${GRPC_SERVICE}`, credentials.createInsecure());
  readonly #startedAt = performance.now();
  readonly #loop: LoadLoop<{ readonly name: string; readonly tookMs: number }>;
  #namedCount = 0;
  onlyIdempotent = false;

  constructor(mesh: Mesh, requestsPerSecond: number) {
    this.#mesh = mesh;
    this.#loop = new LoadLoop({ perSecond: requestsPerSecond, tickMs: TICK_MS }, (i) =>
      this.#send(i),
    );
  }

  /** Returns the instances that responded since the previous call of this method. */
  names(): string[] {
    const answers = this.#loop.answers.slice(this.#namedCount);
    this.#namedCount += answers.length;
    return [...new Set(answers.map(({ name }) => name))];
  }

  /** Stops sending, waits for the requests in flight, and returns the report. */
  async finish(): Promise<ClientReport> {
    const seconds = (performance.now() - this.#startedAt) / 1_000;
    await this.#loop.stop();
    this.#checks.close();
    const { answers, failures, sentCount } = this.#loop;
    const times = answers.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
    const at = (share: number) => times[Math.floor(times.length * share)] ?? 0;
    return {
      requests: sentCount,
      failed: failures.length,
      failures: failures.slice(0, MAX_FAILURES_KEPT),
      seconds,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
      leftInFlight: this.#mesh.inFlight,
    };
  }

  async #send(i: number): Promise<{ name: string; tookMs: number }> {
    const isSlow = i % SLOW_EVERY < 2;
    const isPost = !this.onlyIdempotent && i % POST_EVERY < 2;
    const answer = i % 2 === 0 ? this.#http(i, isSlow, isPost) : this.#grpc(isSlow);
    const startedAt = performance.now();
    return { name: await answer, tookMs: performance.now() - startedAt };
  }

  /** Alternates between `mesh.fetch` and undici's `request`, to test both APIs. */
  async #http(i: number, isSlow: boolean, isPost: boolean): Promise<string> {
    const url = `http://${HTTP_SERVICE}.weir/${isSlow ? "slow" : ""}`;
    const options = isPost ? { method: "POST", body: "hello" } : { method: "GET" };
    if (i % 4 === 0) {
      const response = await this.#mesh.fetch(url, options);
      if (!response.ok) throw new Error(`status ${response.status}`);
      return response.text();
    }
    const { dispatcher } = this.#mesh;
    const { statusCode, body } = await request(url, { ...options, dispatcher });
    if (statusCode !== 200) throw new Error(`status ${statusCode}`);
    return body.text();
  }

  #grpc(isSlow: boolean): Promise<string> {
    return new Promise((resolve, reject) => {
      let name = "";
      const deadline = Date.now() + CALL_TIMEOUT_MS;
      const call = this.#checks.check(
        { service: isSlow ? "slow" : "" },
        new Metadata(),
        { deadline },
        (error) => (error === null ? resolve(name) : reject(error)),
      );
      call.on("metadata", (metadata) => {
        name = String(metadata.get("served-by")[0] ?? "");
      });
    });
  }
}
