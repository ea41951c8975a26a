import { writeFile } from "node:fs/promises";
import { createServer, get, Agent as HttpAgent, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { serveLocally } from "../../support/harness/local-server.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { measureWithRetries } from "../harness/measure.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

const LIMIT = 200;
const MAX_ERROR = 0.1;

/** The wait for the agents' shares of the limit to adapt to a change in demand, which takes several reports. */
const SETTLE_MS = 5_000;
const MEASURE_MS = 8_000;

/** For small runs: the factor that scales the limit and all demands, and a shorter measurement. */
const SMALL = { share: 0.25, measureMs: 3_000 };

/** Checks that three agents with unequal demand, each at a different replica, enforce one shared rate limit. */
export function runRateLimitScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const { share, measureMs } = scale.isSmall ? SMALL : { share: 1, measureMs: MEASURE_MS };
  const limit = share * LIMIT;
  const errorOf = ({ allowed }: Counts) => Math.abs(allowed.reduce((a, b) => a + b) / limit - 1);
  return Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(cluster.replicas);
    const server = ["--server", cluster.addresses.join()];
    const backend = createServer((_request, response) => response.end("ok"));
    const { address } = await serveLocally(backend);
    const path = join(stage.directory, "limits.yaml");
    const spec = { rates: [{ name: "all", perSecond: limit, shared: true }] };
    await writeFile(path, JSON.stringify({ kind: "Limits", name: "orders", spec }));
    for (const args of [
      ["register", "orders", address, "--once", "--lease", "300s"],
      ["apply", "-f", path, "--wait"],
    ])
      await stage.commandOutput([...args, ...server]);
    const config = { subscribe: ["orders"] };
    const agents = await Promise.all(
      cluster.addresses.map((controlPlane, i) =>
        startAgent(stage, { id: `agent-${i}`, controlPlane, config }),
      ),
    );
    const load = new Load(agents);
    stage.onClose(() => void load.stop());
    const measure = async (name: string, demands: readonly number[]) => {
      const rates = demands.map((demand) => share * demand);
      const isBelow = rates.reduce((a, b) => a + b) < limit;
      load.offer(rates);
      await sleep(SETTLE_MS);
      const result = await measureWithRetries(
        scale,
        () => load.measure(measureMs),
        (counts) => (isBelow ? counts.refused === 0 : errorOf(counts) <= MAX_ERROR),
      );
      stage.note(
        `${name}: offered ${rates.join(", ")}; allowed ${result.allowed.map(Math.round).join(", ")}`,
      );
      return result;
    };
    const below = await measure("below the limit", [10, 40, 100]);
    const above = [
      await measure("above it", [50, 150, 400]),
      await measure("shifted", [450, 20, 130]),
    ];
    await Promise.all(cluster.replicas.map((replica) => replica.kill()));
    above.push(await measure("without a control plane", [450, 20, 130]));

    const errors = above.map(errorOf);
    const figures = {
      limit_error: Number(Math.max(...errors).toFixed(3)),
      refused_below_limit: below.refused,
      failed: load.failures.length,
    };
    const shortfalls = load.failures.slice(0, 5);
    if (figures.limit_error > MAX_ERROR)
      shortfalls.push(`the rate was off by ${errors.join(", ")}`);
    if (below.refused > 0)
      shortfalls.push(`${below.refused} requests were refused below the limit`);
    return buildRunOutcome("rate-limit", figures, shortfalls);
  });
}

interface Counts {
  /** The allowed requests per second, for each agent. */
  readonly allowed: readonly number[];
  readonly refused: number;
}

/** An open-loop load generator with an adjustable rate per agent. */
class Load {
  readonly #loops: LoadLoop[] = [];
  readonly #pool = new HttpAgent({ keepAlive: true });
  readonly #senders: { origin: string; allowed: number }[];
  #refused = 0;

  constructor(agents: readonly AgentProcess[]) {
    this.#senders = agents.map(({ origin }) => ({ origin, allowed: 0 }));
  }

  get failures(): string[] {
    return this.#loops.flatMap(({ failures }) => failures);
  }

  offer(rates: readonly number[]): void {
    for (const loop of this.#loops) void loop.stop();
    for (const [i, sender] of this.#senders.entries())
      this.#loops.push(
        new LoadLoop({ perSecond: rates[i] ?? 0, tickMs: 5 }, () => this.#send(sender)),
      );
  }

  async measure(forMs: number): Promise<Counts> {
    for (const sender of this.#senders) sender.allowed = 0;
    this.#refused = 0;
    const startedAtMs = performance.now();
    await sleep(forMs);
    const seconds = (performance.now() - startedAtMs) / 1_000;
    return {
      allowed: this.#senders.map(({ allowed }) => allowed / seconds),
      refused: this.#refused,
    };
  }

  stop(): void {
    for (const loop of this.#loops) void loop.stop();
    this.#pool.destroy();
  }

  async #send(sender: { origin: string; allowed: number }): Promise<void> {
    const options = { agent: this.#pool, headers: { host: "orders.weir" } };
    const { statusCode, headers } = await new Promise<IncomingMessage>((resolve, reject) =>
      get(sender.origin, options, (response) => resolve(response.resume())).on("error", reject),
    );
    if (statusCode === 200) sender.allowed++;
    else if (statusCode === 429 && headers["retry-after"]) this.#refused++;
    else throw new Error(`a request got ${statusCode}`);
  }
}
