/** What a cluster of three replicas needs for a small, a large and the largest fleet; see README.md. */
import { setTimeout as delay } from "node:timers/promises";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { GossipCluster } from "../gossip/cluster.ts";
import { Fleet } from "../gossip/fleet.ts";
import { round } from "../median.ts";
import { startAgent, waitUntilIdle } from "../memory/idle-agent.ts";
import { residentBytes } from "../processes.ts";
import { CALM_MS, countersOf, watchIdle } from "../propagate/idle.ts";
import { Remote } from "../remote.ts";
import type { BenchResult } from "../result.ts";
import type { ReportersCommand } from "./reporters.ts";

/** The largest fleet leaves room below the limit of 250,000, because a replacement registers before it deregisters. */
const SIZES = [100, 5_000, 100_000, 240_000];

/** Beyond this size, three replicas on two cores cannot decode the reports of a busy fleet. */
const MAX_BUSY = 100_000;

const MAX_SERVICES = 500;
const MIN_PER_SERVICE = 20;

const WINDOW_MS = 10_000;
const REPLACEMENTS_PER_SECOND = 20;

/** The statistics keep the reports of this time, so their memory has reached its level after it. */
const BUSY_LEAD_MS = 20_000;

/** The measured agent calls this many services. */
const WATCHED_SERVICES = 5;

interface SizingOptions {
  /** The only number of instances to measure; `""` for all. */
  readonly only: string;
  readonly say: (line: string) => void;
}

export async function sizing({ only, say }: SizingOptions): Promise<BenchResult> {
  const sizes = SIZES.filter((size) => only === "" || only === String(size));
  if (sizes.length === 0) throw new Error(`--only takes ${SIZES.join(", ")}`);
  const figures: Record<string, number> = {};
  for (const size of sizes) {
    say(`registering ${size} instances`);
    for (const [name, value] of Object.entries(await measure(size, say)))
      figures[`${name}_${size}`] = round(value);
  }
  return { figures, peers: {} };
}

async function measure(size: number, say: SizingOptions["say"]): Promise<Record<string, number>> {
  const gossip = await GossipCluster.start(ensureProgramBundle(), false);
  const { cluster, addresses, replicas } = gossip;
  const fleet = await Fleet.open(addresses);
  const reporters = new Remote<ReportersCommand>("sizing/reporters.ts");
  const perService = Math.max(MIN_PER_SERVICE, size / MAX_SERVICES);
  const figures: Record<string, number> = {};
  const watch = async (phase: string): Promise<void> => {
    const { published, bytes, cpuPercent } = await watchIdle(cluster, WINDOW_MS);
    figures[`${phase}_nats_messages_per_s`] = published;
    figures[`${phase}_nats_bytes_per_s`] = bytes;
    figures[`${phase}_cpu_percent`] = cpuPercent / replicas.length;
  };
  const largestMb = (): number => Math.max(...replicas.map(({ pid }) => residentBytes(pid) / 1e6));
  const churn = (): Promise<void> =>
    fleet.churn((REPLACEMENTS_PER_SECOND * WINDOW_MS) / 1_000, REPLACEMENTS_PER_SECOND);
  try {
    const before = await countersOf(cluster);
    await fleet.grow(size, perService);
    await gossip.agree(size);
    const after = await countersOf(cluster);
    figures["register_s"] = (after.atMs - before.atMs) / 1_000;
    figures["register_nats_mb"] = (after.bytes - before.bytes) / 1e6;
    await delay(CALM_MS);
    await watch("idle");
    await Promise.all([churn(), watch("churn")]);
    figures["replica_mb"] = largestMb();
    figures["agent_mb"] = (await agentBytes(replicas[0].address)) / 1e6;
    if (size > MAX_BUSY) return figures;
    say("all instances get requests");
    await reporters.ask({ addresses, serviceCount: size / perService, perService });
    await delay(BUSY_LEAD_MS);
    const startMs = performance.now();
    const churned = churn().then(() => performance.now() - startMs - WINDOW_MS);
    await watch("busy");
    figures["busy_backlog_ms"] = Math.max(0, await churned);
    figures["busy_replica_mb"] = largestMb();
    figures["nats_mb"] = (await countersOf(cluster)).natsResidentBytes / 1e6;
    return figures;
  } finally {
    await reporters.close();
    fleet.close();
    await gossip.stop();
  }
}

async function agentBytes(address: string): Promise<number> {
  const subscribe = Array.from({ length: WATCHED_SERVICES }, (_, i) => `s${i}`);
  const agent = await startAgent(ensureProgramBundle(), address, { subscribe });
  try {
    await waitUntilIdle(agent.pid);
    return residentBytes(agent.pid);
  } finally {
    await agent.stop();
  }
}
