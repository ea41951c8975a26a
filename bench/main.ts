/** `npm run bench -- NAME [--json] [--quick | --long] [--rounds N] [--runs N] [--only PART] [--watchers N] [--beside COMMIT] [--seed N]`. */

import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import type { BenchResult } from "./result.ts";
import { combineRuns } from "./runs.ts";

interface BenchOptions {
  readonly rounds: number;
  readonly only: string;
  /** Shorter runs, for a first impression. */
  readonly quick: boolean;
  /** Runs until the figures are steady. Without this option, a benchmark ends within four minutes on two cores. */
  readonly long: boolean;
  /** The number of watchers in the storm benchmark; `0` selects that benchmark's default. */
  readonly watchers: number;
  /** The commit to compare with. */
  readonly beside: string | undefined;
  /** Selects the inputs of the benchmarks in `SEEDED`. Default: a fresh seed for each run. */
  readonly seed: number | undefined;
  readonly say: (line: string) => void;
}

/** Loaded on demand, so that a bench does not load the others' imports. */
const BENCHES: Readonly<Record<string, (options: BenchOptions) => Promise<BenchResult>>> = {
  balancing: async (options) => (await import("./balancing/balancing.ts")).balancing(options),
  "balancing-laws": async (options) => (await import("./balancing/laws.ts")).balancingLaws(options),
  "balancing-real": async (options) => (await import("./balancing/real.ts")).balancingReal(options),
  churn: async (options) => (await import("./churn/churn.ts")).churn(options),
  cli: async (options) => (await import("./cli/cli.ts")).cli(options),
  cost: async (options) => (await import("./cost/cost.ts")).cost(options),
  docker: async (options) => (await import("./docker/docker.ts")).docker(options),
  gateway: async (options) => (await import("./gateway/gateway.ts")).gateway(options),
  gossip: async (options) => (await import("./gossip/gossip.ts")).gossip(options),
  growth: async (options) => (await import("./growth/growth.ts")).growth(options),
  join: async (options) => (await import("./mtls/join.ts")).joinFleet(options),
  kubernetes: async (options) => (await import("./kubernetes/kubernetes.ts")).kubernetes(options),
  library: async (options) => (await import("./library/library.ts")).library(options),
  machine: async (options) => (await import("./machine/machine.ts")).machine(options),
  memory: async (options) => (await import("./memory/memory.ts")).memory(options),
  mtls: async (options) => (await import("./mtls/mtls.ts")).mtls(options),
  overload: async (options) => (await import("./overload/overload.ts")).overload(options),
  pick: async (options) => (await import("./pick/pick.ts")).pick(options),
  propagate: async (options) => (await import("./propagate/propagate.ts")).propagate(options),
  proxy: async (options) => (await import("./proxy/proxy.ts")).proxy(options),
  "proxy-h2": async (options) => (await import("./proxy/h2.ts")).proxyHttp2(options),
  regions: async (options) => (await import("./regions/regions.ts")).regions(options),
  registries: async (options) => (await import("./registries/registries.ts")).registries(options),
  register: async (options) => (await import("./register/register.ts")).register(options),
  regret: async (options) => (await import("./regret/regret.ts")).regret(options),
  routes: async (options) => (await import("./routes/routes.ts")).routes(options),
  scale: async (options) => (await import("./scale/scale.ts")).scale(options),
  sidecar: async (options) => (await import("./sidecar/sidecar.ts")).sidecar(options),
  sizing: async (options) => (await import("./sizing/sizing.ts")).sizing(options),
  storm: async (options) => (await import("./storm/storm.ts")).storm(options),
  tcp: async (options) => (await import("./tcp/tcp.ts")).tcp(options),
  telemetry: async (options) => (await import("./telemetry/telemetry.ts")).telemetry(options),
  versus: async (options) => (await import("./versus/versus.ts")).versus(options),
  walk: async (options) => (await import("./walk/walk.ts")).walk(options),
  watch: async (options) => (await import("./watch/watch.ts")).watch(options),
  workers: async (options) => (await import("./sidecar/workers.ts")).workers(options),
  xds: async (options) => (await import("./xds/xds.ts")).xds(options),
};

const COMPARING = ["cost", "gossip", "growth", "join", "storm", "versus"];

const SEEDED = ["growth", "regret"];

const USAGE = `usage: npm run bench -- ${Object.keys(BENCHES).join("|")} [--json] [--quick | --long] [--rounds N] [--runs N] [--only PART] [--watchers N] [--beside COMMIT] [--seed N]`;

/** The number of rounds with `--long`, and for benchmarks that `ROUNDS` does not list. */
const LONG_ROUNDS = 21;

/** The number of rounds by default and with `--quick`, for benchmarks whose rounds are long. */
const ROUNDS: Readonly<Record<string, { readonly usual: number; readonly quick: number }>> = {
  cost: { usual: 8, quick: 3 },
  gateway: { usual: 9, quick: 2 },
  kubernetes: { usual: 10, quick: 2 },
  library: { usual: 15, quick: 3 },
  machine: { usual: 6, quick: 2 },
  mtls: { usual: 5, quick: 1 },
  propagate: { usual: 2, quick: 1 },
  proxy: { usual: 5, quick: 1 },
  "proxy-h2": { usual: 5, quick: 1 },
  // The sixth round is the first that registers instances again.
  register: { usual: 9, quick: 6 },
  registries: { usual: 5, quick: 1 },
  routes: { usual: 15, quick: 3 },
  scale: { usual: 31, quick: 5 },
  sidecar: { usual: 6, quick: 2 },
  storm: { usual: 1, quick: 1 },
  tcp: { usual: 5, quick: 1 },
  telemetry: { usual: 10, quick: 4 },
  versus: { usual: 6, quick: 2 },
  watch: { usual: 11, quick: 3 },
  workers: { usual: 11, quick: 3 },
  xds: { usual: 11, quick: 3 },
};

/** The longest time without a line of progress. */
const SILENCE_MS = 15_000;

/** Prints lines of progress with the time since the start, and a line of its own during a long step. */
function progress(): (line: string) => void {
  const say = (line: string): void => {
    process.stderr.write(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${line}\n`);
    silence.refresh();
  };
  const silence = setTimeout(() => say("still running"), SILENCE_MS).unref();
  return say;
}

function refuse(problem: string): number {
  process.stderr.write(`${problem}\n${USAGE}\n`);
  return 2;
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      rounds: { type: "string" },
      runs: { type: "string", default: "1" },
      only: { type: "string", default: "" },
      quick: { type: "boolean", default: false },
      long: { type: "boolean", default: false },
      watchers: { type: "string", default: "0" },
      beside: { type: "string" },
      seed: { type: "string" },
    },
  });
  const name = positionals[0] ?? "";
  const bench = Object.hasOwn(BENCHES, name) ? BENCHES[name] : undefined;
  if (bench === undefined || positionals.length !== 1) return refuse("name one bench");
  const { only, quick, long, beside } = values;
  if (beside !== undefined && !COMPARING.includes(name))
    return refuse(`only ${COMPARING.join(", ")} take --beside`);
  if (values.seed !== undefined && (!SEEDED.includes(name) || !/^\d+$/.test(values.seed)))
    return refuse(`only ${SEEDED.join(" and ")} take --seed, which needs a number`);
  const seed = values.seed === undefined ? undefined : Number(values.seed);
  if (quick && long) return refuse("--quick and --long exclude each other");
  const preset = long ? undefined : ROUNDS[name]?.[quick ? "quick" : "usual"];
  const rounds = Number(values.rounds ?? preset ?? LONG_ROUNDS);
  const watchers = Number(values.watchers);
  if (!Number.isInteger(rounds) || rounds < 1) return refuse("--rounds needs a number from 1");
  if (!Number.isInteger(watchers) || watchers < 0) return refuse("--watchers needs a number");
  if (!/^[1-9]\d*$/.test(values.runs)) return refuse("--runs needs a number from 1");
  const say = progress();
  const results: BenchResult[] = [];
  while (results.length < Number(values.runs)) {
    say(`bench ${name}, run ${results.length + 1} of ${values.runs}`);
    results.push(await bench({ rounds, only, quick, long, watchers, beside, seed, say }));
  }
  print(name, results, values.json);
  return 0;
}

function print(name: string, results: readonly BenchResult[], isJson: boolean): void {
  const { figures, peers, ranges } = combineRuns(results);
  if (isJson) {
    const cores = availableParallelism();
    const runs = results.flatMap((result) => ("details" in result ? [result.details] : []));
    const all = { name, cores, figures, peers, ranges, ...(runs.length > 0 && { runs }) };
    process.stdout.write(`${JSON.stringify(all)}\n`);
    return;
  }
  for (const [figure, value] of Object.entries({ ...figures, ...peers })) {
    const range = ranges[figure] === undefined ? "" : ` (${ranges[figure].join(" to ")})`;
    process.stdout.write(`${figure.padEnd(34)} ${value}${range}\n`);
  }
}

// Calls `exit`, because its listeners stop the processes that the benchmark has started.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));

main().then(
  (code) => process.exit(code),
  (error: unknown) => {
    process.stderr.write(
      `${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
    );
    process.exit(1);
  },
);
