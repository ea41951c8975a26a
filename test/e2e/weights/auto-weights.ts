import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startHaproxy } from "../haproxy/haproxy.ts";
import type { Cluster, Replica } from "../harness/cluster.ts";
import type { RunScale } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { OpenLoopLoad } from "./open-loop.ts";
import { runWeirOnCluster, type WeightsPartResult } from "./part.ts";

const INSTANCES = fileURLToPath(new URL("queue-instances.ts", import.meta.url));

const SERVICE = "queue";
const SLOTS = 8;
const TIMES_MS = [300, 100, 100, 100, 100];
const UTILISATION = 0.7;

/** The utilisation in a small run. It is so low that no queue grows, however long the weights take to adapt. */
const SMALL_UTILISATION = 0.3;

/** The measurement window. With static weights, the slow instance's queue and the p99 grow throughout it. */
const WINDOW_MS = 5_000;
const SETTLE_MS = 30_000;
const STEADY_MS = 15_000;

/** The observation time after a replica is killed: longer than another replica needs to resume computing weights. */
const AFTER_LOSS_MS = 12_000;

const MAX_P99_RATIO = 0.5;
const MAX_SWING = 0.2;

type Weights = readonly number[];

/** Tests automatic weights: HAProxy sends an open-loop load to five instances, one of them three times slower. */
export async function runAutoWeights(
  stage: Stage,
  cluster: Cluster,
  scale: RunScale,
): Promise<WeightsPartResult> {
  const servers = cluster.addresses.join(",");
  const args = [servers, SERVICE, ...[SLOTS, ...TIMES_MS].map(String)];
  await once(stage.script("queue-instances", INSTANCES, args).child, "message");
  const origin = await startHaproxy(stage, { address: servers }, SERVICE);
  await waitUntil("HAProxy answers", async () => (await fetch(origin)).ok);
  const capacity = TIMES_MS.reduce((sum, ms) => sum + (SLOTS * 1_000) / ms, 0);
  const file = join(stage.directory, "auto.json");
  await writeFile(
    file,
    JSON.stringify({ kind: "Policy", name: SERVICE, spec: { weights: "auto" } }),
  );

  if (scale.isSmall) {
    await runWeirOnCluster(stage, cluster, ["apply", "-f", file]);
    return slowOneLosesWeight(
      stage,
      cluster,
      new OpenLoopLoad(origin, SMALL_UTILISATION * capacity),
    );
  }
  const load = new OpenLoopLoad(origin, UTILISATION * capacity);
  stage.onClose(() => load.stop());
  const startedAtMs = performance.now();
  await delay(WINDOW_MS);
  await runWeirOnCluster(stage, cluster, ["apply", "-f", file]);
  const settledAtMs = performance.now() + SETTLE_MS;
  const ramp = await sample(cluster.replicas, SETTLE_MS);
  stage.note(`the slow instance's weight: ${distinct(ramp.map(([slow]) => slow)).join(", ")}`);
  const steady = await sample(cluster.replicas, STEADY_MS);
  const afterLoss = await loseReplicas(stage, cluster, steady.at(-1) ?? []);
  const endedAtMs = performance.now();
  await load.stop();

  const staticMs = load.p99Ms(startedAtMs, startedAtMs + WINDOW_MS);
  const autoMs = load.p99Ms(settledAtMs - WINDOW_MS, settledAtMs);
  const swing = swingOf([...steady, ...afterLoss.samples]);
  const figures = {
    static_p99_ms: Math.round(staticMs),
    auto_p99_ms: Math.round(autoMs),
    auto_p99_ratio: Number((autoMs / staticMs).toFixed(3)),
    steady_p99_ms: Math.round(load.p99Ms(settledAtMs, endedAtMs)),
    slow_weight: steady.at(-1)?.[0] ?? 0,
    weight_swing_max: Number(swing.toFixed(3)),
    weights_changed_by_loss: afterLoss.changed,
  };
  const shortfalls = [
    !(figures.auto_p99_ratio <= MAX_P99_RATIO) && "weights: auto did not halve the p99",
    !(swing <= MAX_SWING) && "a weight swung by more than a fifth",
    afterLoss.changed > 0 && "the loss of a replica changed weights",
  ].filter((line) => line !== false);
  return { requests: load.sentCount, failures: load.failures, figures, shortfalls };
}

async function slowOneLosesWeight(
  stage: Stage,
  cluster: Cluster,
  load: OpenLoopLoad,
): Promise<WeightsPartResult> {
  stage.onClose(() => load.stop());
  const slowWeight = await waitUntil(
    "every replica halves the slow one's weight",
    async () => {
      const samples = await sample(cluster.replicas, 500);
      const isHalved = samples.every(([slow = 100, ...others]) => 2 * slow <= Math.min(...others));
      return isHalved && samples[0]?.[0];
    },
    { timeoutMs: 180_000 },
  );
  await load.stop();
  const { sentCount: requests, failures } = load;
  return { requests, failures, figures: { slow_weight: slowWeight }, shortfalls: [] };
}

/** Kills the leader, and then the replica that computes the weights. @returns how many weights changed meanwhile */
async function loseReplicas(stage: Stage, cluster: Cluster, before: Weights) {
  const leads = await leaderOf(stage, cluster);
  const samples: Weights[] = [];
  const lose = async (id: string, role: string): Promise<Replica> => {
    const lost = cluster.replicas.find((replica) => replica.id === id);
    if (lost === undefined) throw new Error(`no replica ${role}`);
    await lost.kill();
    stage.note(`${id}, which ${role}, is killed`);
    const others = cluster.replicas.filter((replica) => replica !== lost);
    samples.push(...(await sample(others, AFTER_LOSS_MS)));
    return lost;
  };
  const computes = await weightComputingReplicaOf(stage, cluster);
  const lost = await lose(leads, leads === computes ? "leads and computes" : "leads");
  if (leads !== computes) {
    await lost.restart();
    await waitUntil(`${lost.id} has the weights`, async () => {
      return ((await weightsAt(lost))[0] ?? 100) < 100;
    });
    await lose(computes, "computes");
  }
  const changed = before.filter((weight, i) => samples.some((one) => one[i] !== weight)).length;
  return { samples, changed };
}

async function leaderOf(stage: Stage, cluster: Cluster): Promise<string> {
  return JSON.parse(await runWeirOnCluster(stage, cluster, ["members", "-o", "json"])).leader;
}

async function weightComputingReplicaOf(stage: Stage, cluster: Cluster): Promise<string> {
  const { weights } = JSON.parse(
    await runWeirOnCluster(stage, cluster, ["explain", SERVICE, "-o", "json"]),
  );
  return /replica (\S+)$/.exec(weights)?.[1] ?? "";
}

/** Samples the weights that each replica serves to its clients, twice a second. */
async function sample(replicas: readonly Replica[], forMs: number): Promise<Weights[]> {
  const samples: Weights[] = [];
  for (const untilMs = performance.now() + forMs; performance.now() < untilMs; await delay(500))
    samples.push(...(await Promise.all(replicas.map(weightsAt))));
  return samples;
}

async function weightsAt({ adminAddress }: Replica): Promise<Weights> {
  const page = await fetch(`http://${adminAddress}/endpoints?service=${SERVICE}`);
  const { endpoints } = (await page.json()) as { endpoints: { weight: number }[] };
  return endpoints.map(({ weight }) => weight);
}

function swingOf(samples: readonly Weights[]): number {
  const swings = TIMES_MS.map((_, i) => {
    const weights = samples.map((one) => one[i] ?? 0);
    return Math.max(...weights) / Math.min(...weights) - 1;
  });
  return Math.max(...swings);
}

function distinct<T>(values: readonly T[]): T[] {
  return values.filter((value, i) => !values.slice(Math.max(0, i - 6), i).includes(value));
}
