/** Measures each feature at a usual size and at ten times that size; see README.md. */
import { randomInt } from "node:crypto";
import { round } from "../median.ts";
import type { BenchResult } from "../result.ts";
import { allEnded } from "./measure-row.ts";
import { type PlayOptions, playScene } from "./play-scene.ts";
import type { FailedRow, RowResult } from "./row-result.ts";
import { ACCESS } from "./rows/access.ts";
import { CLUSTER } from "./rows/cluster.ts";
import { IDLE } from "./rows/idle.ts";
import { MACHINE } from "./rows/machine.ts";
import { MESH } from "./rows/mesh.ts";
import { RESOURCES } from "./rows/resources.ts";
import { IDLE_STREAMS, STREAMS } from "./rows/streams.ts";
import { Product } from "./setup/product.ts";

interface GrowthOptions extends Pick<PlayOptions, "quick" | "say"> {
  /** A pattern for the names of rows. */
  readonly only: string;
  readonly seed: number | undefined;
  readonly beside: string | undefined;
}

export async function growth(options: GrowthOptions): Promise<BenchResult & { details: object }> {
  const { only, quick, beside, say, seed = randomInt(1_000_000) } = options;
  say(`seed ${seed}; building the package`);
  using product = new Product(beside);
  const play = { product, seed, only: new RegExp(only), quick, say };
  const outcomes = [
    ...(await playScene(MESH, play)),
    ...(await playScene(CLUSTER, play)),
    ...(await playScene(RESOURCES, play)),
    ...(await playScene(ACCESS, play)),
    ...(await playScene(MACHINE, play)),
    // These scenes mostly wait, so they share their time.
    ...(await allEnded([playScene(IDLE, play), playScene(STREAMS, play)])).flat(),
  ];
  if (outcomes.length === 0) throw new Error(`--only matches no row: ${only}`);
  const failed = outcomes.filter((one): one is FailedRow => "problem" in one);
  const table = outcomes
    .filter((one): one is RowResult => "growth" in one)
    .toSorted((a, b) => a.kind.localeCompare(b.kind) || b.growth - a.growth);
  const flat = table.find(({ kind }) => kind === "flat");
  const linear = table.find(({ kind }) => kind === "linear");
  const [stall] = table.toSorted((a, b) => b.stall_ms - a.stall_ms);
  const worst = { flat: flat?.name, linear: linear?.name, stall: stall?.name };
  say(`the worst rows: ${JSON.stringify(worst)}`);
  for (const { name, problem } of failed) say(`${name} has no result: ${problem}`);
  const figures = {
    ...Object.fromEntries(table.map((row) => [`${row.kind}_${row.name}`, row.growth])),
    rows: table.length,
    failed_rows: failed.length,
    flat_growth: flat?.growth ?? null,
    linear_growth: linear?.growth ?? null,
    longest_stall_ms: stall?.stall_ms ?? null,
    idle_streams_over_envoy: overEnvoy(table.find(({ name }) => name === IDLE_STREAMS)),
  };
  return { figures, peers: {}, details: { seed, worst, failed, table } };
}

function overEnvoy(row: RowResult | undefined): number | null {
  const { agent, envoy } = row?.processes ?? {};
  return agent && envoy ? round(agent.cpu_ms[1] / envoy.cpu_ms[1]) : null;
}
