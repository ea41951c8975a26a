/** The load generator's process. It sends requests at a fixed rate over keep-alive connections. */

import { setTimeout as delay } from "node:timers/promises";
import { Pool } from "undici";
import { LoadLoop } from "./load-loop.ts";
import type {
  InstanceResponses,
  LoadCommand,
  LoadFailure,
  LoadOptions,
  LoadTarget,
  LoadTargetMode,
  LoadTestReport,
} from "./load-protocol.ts";

/** The pool size per target. Further requests are queued, and their wait counts as latency. */
const CONNECTIONS = 64;

/** A slower response counts as a failure, even if the agent would have waited longer. */
const ANSWER_TIMEOUT_MS = 20_000;

/** The number of failures recorded in detail. Further failures are only counted. */
const MAX_FAILURES_KEPT = 200;

const POST_SHARE = 0.2;

/** The test nginx responds to `FAST_PATH` immediately, and to `SLOW_PATH` after two seconds. */
const FAST_PATH = "/";
const SLOW_PATH = "/slow";

/** Latencies are counted in steps of 0.1 ms up to 20 s. */
const LATENCY_STEPS_PER_MS = 10;

interface Target extends LoadTarget {
  readonly pool: Pool;
  mode: LoadTargetMode;
}

interface Outcome {
  status: number;
  error: string;
  instance: string;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

class Generator {
  readonly #host: string;
  readonly #targets: Target[];
  readonly #body: Buffer;
  readonly #startedAtMs = Date.now();
  readonly #latencies = new Uint32Array(ANSWER_TIMEOUT_MS * LATENCY_STEPS_PER_MS + 1);
  readonly #failures: LoadFailure[] = [];
  readonly #served = new Map<string, Mutable<InstanceResponses>>();
  readonly #loop: LoadLoop<void>;
  #stoppedAtMs: number | undefined;
  #requests = 0;
  #posts = 0;
  readonly #isPost = every(POST_SHARE);
  readonly #isSlow: () => boolean;
  #failed = 0;
  #failedGets = 0;
  #refused = 0;

  constructor({ host = "orders.weir", bodyBytes = 1_024, ...options }: LoadOptions) {
    this.#host = host;
    this.#isSlow = every(options.slowShare);
    this.#body = Buffer.alloc(bodyBytes, "x");
    this.#targets = options.targets.map((target) => ({
      ...target,
      mode: "on",
      pool: new Pool(target.origin, {
        connections: CONNECTIONS,
        headersTimeout: ANSWER_TIMEOUT_MS,
        bodyTimeout: ANSWER_TIMEOUT_MS,
      }),
    }));
    this.#loop = new LoadLoop({ perSecond: options.requestsPerSecond }, (turn) =>
      this.#send(turn).catch(crash),
    );
  }

  setMode(id: string, mode: LoadTargetMode): void {
    for (const target of this.#targets) if (target.id === id) target.mode = mode;
  }

  async finish(): Promise<LoadTestReport> {
    this.#stoppedAtMs = Date.now();
    await Promise.race([this.#loop.stop(), delay(ANSWER_TIMEOUT_MS)]);
    return this.report();
  }

  report(): LoadTestReport {
    return {
      requests: this.#requests,
      posts: this.#posts,
      failed: this.#failed,
      failedGets: this.#failedGets,
      refusedWhileRestarting: this.#refused,
      inFlight: this.#loop.inFlight,
      seconds: ((this.#stoppedAtMs ?? Date.now()) - this.#startedAtMs) / 1_000,
      latencyMs: { p50: this.#latency(0.5), p99: this.#latency(0.99), max: this.#latency(1) },
      failures: this.#failures,
      served: [...this.#served.values()],
    };
  }

  async #send(turn: number): Promise<void> {
    // The other targets take over, so that the rate does not depend on how long a restart takes.
    const targets = this.#targets.filter(({ mode }) => mode !== "off");
    const target = targets[turn % targets.length];
    if (target === undefined) return;
    const method = this.#isPost() ? "POST" : "GET";
    const path = this.#isSlow() ? SLOW_PATH : FAST_PATH;
    const startMs = Date.now();
    const startedAt = performance.now();
    const outcome = await this.#exchange(target, method, path);
    // Check the target's mode when the result arrives, because a restart may refuse a request that was sent earlier.
    if (outcome.error === "ECONNREFUSED" && target.mode !== "on") {
      this.#refused++;
      return;
    }
    this.#requests++;
    if (method === "POST") this.#posts++;
    if (path === FAST_PATH) this.#countLatency(performance.now() - startedAt);
    if (outcome.instance !== "") this.#countServed(target.id, outcome.instance, startMs);
    if (outcome.error === "") return;
    this.#failed++;
    if (method === "GET") this.#failedGets++;
    if (this.#failures.length < MAX_FAILURES_KEPT) {
      this.#failures.push({ startMs, endMs: Date.now(), target: target.id, method, ...outcome });
    }
  }

  async #exchange(target: Target, method: "GET" | "POST", path: string): Promise<Outcome> {
    const outcome: Outcome = { status: 0, error: "", instance: "" };
    try {
      const answer = await target.pool.request({
        path,
        method,
        headers: { host: this.#host },
        body: method === "POST" ? this.#body : null,
      });
      outcome.status = answer.statusCode;
      outcome.instance = String(answer.headers["x-instance"] ?? "");
      const text = await answer.body.text();
      if (outcome.status < 200 || outcome.status > 299)
        outcome.error = `${outcome.status} ${text.slice(0, 300)}`;
      else if (outcome.instance === "") outcome.error = "an answer from no instance";
    } catch (error) {
      outcome.error = errorText(error);
    }
    return outcome;
  }

  #countServed(target: string, instance: string, startMs: number): void {
    const key = `${target} ${instance}`;
    const served = this.#served.getOrInsertComputed(key, () => ({
      target,
      instance,
      count: 0,
      lastStartMs: 0,
      lastEndMs: 0,
    }));
    served.count++;
    served.lastStartMs = Math.max(served.lastStartMs, startMs);
    served.lastEndMs = Date.now();
  }

  #countLatency(ms: number): void {
    const step = Math.min(Math.floor(ms * LATENCY_STEPS_PER_MS), this.#latencies.length - 1);
    this.#latencies[step] = (this.#latencies[step] ?? 0) + 1;
  }

  #latency(quantile: number): number {
    const count = this.#latencies.reduce((sum, counted) => sum + counted, 0);
    let left = Math.ceil(count * quantile);
    for (let step = 0; step < this.#latencies.length; step++) {
      left -= this.#latencies[step] ?? 0;
      if (left <= 0) return step / LATENCY_STEPS_PER_MS;
    }
    return 0;
  }
}

/** Returns a function that returns true for the given share of its calls, evenly spread. */
function every(share: number): () => boolean {
  let debt = 0;
  return () => {
    debt += share;
    const isDue = debt >= 1;
    if (isDue) debt -= 1;
    return isDue;
  };
}

/** Returns the error's code or name, followed by its message. */
function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = (error as NodeJS.ErrnoException).code;
  return code === "ECONNREFUSED" ? code : `${code ?? error.name}: ${error.message}`;
}

function crash(error: unknown): void {
  process.stderr.write(`${String(error)}\n`);
  process.exit(1);
}

let generator: Generator | undefined;

process.on("message", (message) => {
  const command = message as LoadCommand;
  if (command.type === "start") generator = new Generator(command.options);
  if (command.type === "mode") generator?.setMode(command.target, command.mode);
  if (command.type === "report") process.send?.({ id: command.id, report: generator?.report() });
  if (command.type === "finish") {
    generator?.finish().then((report) => process.send?.({ id: command.id, report }), crash);
  }
});
// The parent has died, so there is no reader for the report.
process.on("disconnect", () => process.exit(0));
