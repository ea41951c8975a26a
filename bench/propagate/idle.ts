/** The cost of a cluster while nothing changes, without instances and with very many. */
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { type Cluster, startCluster } from "../cluster.ts";
import { round } from "../median.ts";
import { cpuMs, type Replica } from "../processes.ts";
import { Remote } from "../remote.ts";
import type { FleetCommand } from "./fleet.ts";

const INSTANCES = 100_000;
const SESSIONS_PER_REPLICA = 20;

/** Longer than all periodic work of replicas, except the comparison of all buckets every 60 s. */
const WINDOW_MS = 10_000;
const LONG_WINDOW_MS = 20_000;
const QUICK_WINDOW_MS = 5_000;

/** Wait after the last change, for late messages and garbage collection. */
export const CALM_MS = 5_000;

interface Idle {
  readonly published: number;
  readonly delivered: number;
  readonly bytes: number;
  /** Processor time of all replicas together, in percent of one core. */
  readonly cpuPercent: number;
}

export async function measureIdle({
  quick,
  long,
  say,
}: {
  readonly quick: boolean;
  readonly long: boolean;
  readonly say: (line: string) => void;
}): Promise<Record<string, number>> {
  const shortMs = quick ? QUICK_WINDOW_MS : WINDOW_MS;
  const windowMs = long ? LONG_WINDOW_MS : shortMs;
  say(`idle: two windows of ${windowMs / 1_000} s`);
  const cluster = await startCluster();
  const fleet = new Remote<FleetCommand>("propagate/fleet.ts");
  try {
    await delay(CALM_MS);
    const empty = await watchIdle(cluster, windowMs);
    say(`idle, no instances: ${describe(empty)}`);
    await registerFleet(cluster, fleet, INSTANCES);
    await delay(CALM_MS);
    const full = await watchIdle(cluster, windowMs);
    say(`idle, ${INSTANCES} instances: ${describe(full)}`);
    return {
      idle_messages_per_s: round(full.published),
      idle_delivered_per_s: round(full.delivered),
      idle_bytes_per_s: Math.round(full.bytes),
      idle_cpu_percent: round(full.cpuPercent),
      idle_messages_per_s_empty: round(empty.published),
      idle_cpu_percent_empty: round(empty.cpuPercent),
    };
  } finally {
    await fleet.close();
    await cluster.stop();
  }
}

/** Resolves once every replica knows all instances. */
export async function registerFleet(
  { replicas }: Cluster,
  fleet: Remote<FleetCommand>,
  instances: number,
): Promise<void> {
  const addresses = replicas.map(({ address }) => address);
  await fleet.ask({ addresses, sessionsPerReplica: SESSIONS_PER_REPLICA, instances });
  await waitUntil("all replicas know all instances", async () => {
    const counts = await Promise.all(replicas.map(instanceCount));
    return counts.every((count) => count === instances);
  });
}

export async function watchIdle(cluster: Cluster, windowMs: number): Promise<Idle> {
  const before = await countersOf(cluster);
  await delay(windowMs);
  const after = await countersOf(cluster);
  const perSecond = (a: number, b: number) => ((b - a) * 1_000) / (after.atMs - before.atMs);
  return {
    published: perSecond(before.published, after.published),
    delivered: perSecond(before.delivered, after.delivered),
    bytes: perSecond(before.bytes, after.bytes),
    cpuPercent: perSecond(before.cpuMs, after.cpuMs) / 10,
  };
}

export async function countersOf({ nats, replicas }: Cluster) {
  const { in_msgs, out_msgs, in_bytes, mem } = await nats.monitor<Record<string, number>>("/varz");
  return {
    atMs: performance.now(),
    published: in_msgs ?? 0,
    delivered: out_msgs ?? 0,
    bytes: in_bytes ?? 0,
    natsResidentBytes: mem ?? 0,
    cpuMs: replicas.reduce((sum, { pid }) => sum + cpuMs(pid), 0),
  };
}

/** Number of instances that a replica knows, including those of other owners. */
async function instanceCount({ admin }: Replica): Promise<number> {
  const text = await (await fetch(`http://${admin}/metrics`)).text();
  let count = 0;
  for (const [, value] of text.matchAll(/^weir_registry_instances\{.*\} (\d+)$/gm))
    count += Number(value);
  return count;
}

function describe({ published, delivered, bytes, cpuPercent }: Idle): string {
  return `${published.toFixed(1)} messages/s published, ${delivered.toFixed(1)} delivered, ${bytes.toFixed(0)} bytes/s; ${cpuPercent.toFixed(2)} % of a core`;
}
