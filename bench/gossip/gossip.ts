/** What replication and storage cost under churn, outages and restarts, at two fleet sizes; see README.md. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { checkoutOf } from "../checkout.ts";
import { round } from "../median.ts";
import type { BenchResult } from "../result.ts";
import { GossipCluster, RETENTION_MS } from "./cluster.ts";
import { compareCpu } from "./cpu.ts";
import { Fleet } from "./fleet.ts";

const PER_SECOND = 20;
const OUTAGE = { ms: 5_000, replacements: 300 };
const LARGEST_BURST = 250_000;

/** The time after which late repairs, and the next periodic write, have happened. */
const CALM_MS = 4_000;

const PARTS = ["", "fleet", "cpu", "burst"];

interface GossipOptions {
  readonly only: string;
  readonly quick: boolean;
  readonly long: boolean;
  readonly beside: string | undefined;
  readonly say: (line: string) => void;
}

export async function gossip(options: GossipOptions): Promise<BenchResult> {
  const { only, quick, long, beside, say } = options;
  if (!PARTS.includes(only)) throw new Error("--only takes fleet, cpu or burst");
  const main = beside ? join(checkoutOf(beside), "src/apps/cli/main.ts") : ensureProgramBundle();
  const figures: Record<string, number | null> = {};
  let peers: BenchResult["peers"] = {};
  if (only === "" || only === "fleet") {
    const sizes = quick ? [1_000, 10_000] : [10_000, 100_000];
    const [small, large] = [
      await measureFleet(main, sizes[0] ?? 0, false, say),
      await measureFleet(main, sizes[1] ?? 0, true, say),
    ];
    Object.assign(figures, large, { outage_growth: large.outage_bytes / small.outage_bytes });
    for (const [name, value] of Object.entries(small)) figures[`${name}_small`] = value;
  }
  if (only === "cpu" || (only === "" && long)) {
    const cpu = await compareCpu(main, quick, say);
    Object.assign(figures, cpu.figures);
    peers = cpu.peers;
  }
  if (only === "burst" || (only === "" && long)) {
    say(`registering ${LARGEST_BURST} instances`);
    await withFleet(main, async (cluster, fleet) => {
      figures["burst_bytes_per_registration_250000"] = await burstBytes(
        cluster,
        fleet,
        LARGEST_BURST,
      );
      await cluster.readTurns();
      figures["longest_turn_ms_250000"] = cluster.longestTurnMs;
    });
  }
  const rounded = Object.entries(figures).map(([name, value]) => [name, value && round(value)]);
  return { figures: Object.fromEntries(rounded), peers };
}

async function withFleet<T>(
  main: string,
  body: (cluster: GossipCluster, fleet: Fleet) => Promise<T>,
): Promise<T> {
  const cluster = await GossipCluster.start(main, true);
  const fleet = await Fleet.open(cluster.addresses);
  try {
    return await body(cluster, fleet);
  } finally {
    fleet.close();
    await cluster.stop();
  }
}

/** Returns the bytes on NATS from the start of the work until all replicas agree. */
async function bytesOf(
  cluster: GossipCluster,
  fleet: Fleet,
  work: () => Promise<unknown>,
): Promise<number> {
  const before = await cluster.busBytes();
  await work();
  await cluster.agree(fleet.size);
  await delay(CALM_MS);
  return (await cluster.busBytes()) - before;
}

async function burstBytes(cluster: GossipCluster, fleet: Fleet, size: number): Promise<number> {
  return (await bytesOf(cluster, fleet, () => fleet.grow(size))) / size;
}

function measureFleet(main: string, size: number, isComplete: boolean, say: GossipOptions["say"]) {
  return withFleet(main, async (cluster, fleet) => {
    const step = async (name: string, work: () => Promise<unknown>): Promise<number> => {
      const bytes = await bytesOf(cluster, fleet, work);
      await cluster.readTurns();
      say(
        `${size} instances, ${name}: ${bytes} bytes; longest turn so far ${cluster.longestTurnMs} ms`,
      );
      return bytes;
    };
    const copyBytes = await step("registration", () => fleet.grow(size));
    const diskBefore = cluster.diskBytes();
    // Longer than the retention time, so that removals are forgotten from now on.
    const count = (PER_SECOND * (RETENTION_MS + 5_000)) / 1_000;
    await fleet.churn(count, PER_SECOND);
    const perReplacement = async (name: string): Promise<number> =>
      (await step(name, () => fleet.churn(300, PER_SECOND))) / 300;
    const near = await perReplacement("churn");
    const diskBytes = (cluster.diskBytes() - diskBefore) / (count + 300);
    const outageBytes = await step("outage", async () => {
      cluster.link.cut();
      await fleet.churn(OUTAGE.replacements, (1_000 * OUTAGE.replacements) / OUTAGE.ms);
      cluster.link.mend();
    });
    const common = {
      burst_bytes_per_registration: copyBytes / size,
      bytes_per_replacement: near,
      disk_per_replacement: diskBytes,
      outage_bytes: outageBytes,
    };
    if (!isComplete) return { ...common, longest_turn_ms: cluster.longestTurnMs };
    cluster.link.delayMs = 40;
    const distant = await perReplacement("churn with a distant NATS server");
    await step("the clients leave one replica", () => fleet.leave(2));
    const restartBytes = await step("restart with an empty disk", () => cluster.wipe(2));
    return {
      ...common,
      bytes_per_replacement_distant: distant,
      restart_copies: restartBytes / copyBytes,
      longest_turn_ms: cluster.longestTurnMs,
    };
  });
}
