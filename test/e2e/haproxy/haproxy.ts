import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import { findHaproxy, haproxyConfig } from "../../support/third-party/haproxy.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { type Replica, startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { type DrainStats, drainAndKill } from "../harness/drain-and-kill.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  LOADED_SERVICE,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { runHaproxyDnsTest } from "./haproxy-dns.ts";

/** The fraction of the target request rate that the load generator must reach for the run to be valid. */
const MIN_RATE_SHARE = 0.8;

type Plane = Pick<ControlPlane, "address" | "registry">;

interface Planes {
  /** The replica that receives registrations and drains. */
  readonly plane: Plane;
  /** The replica that `weir haproxy` watches. */
  readonly watched: Plane;
  settled(): Promise<void>;
  /** Kills the replica that `weir haproxy` is connected to. */
  loseWatched(): Promise<void>;
}

interface Setting {
  readonly stage: Stage;
  readonly plane: Plane;
  readonly registrar: Registrar;
  readonly load: LoadGenerator;
}

/**
 * Replaces all instances one by one behind HAProxy, whose servers `weir haproxy` manages. Each instance is killed as
 * soon as its drain is SAFE. No request may fail. A full run also kills the replica that `weir haproxy` watches, and
 * repeats the deploy with DNS for comparison.
 */
export async function runHaproxyTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const { result, shortfalls } = await byRuntimeApi(scale, say);
  const byDns = scale.replicaDies ? (await runHaproxyDnsTest(scale, say)).result.figures : {};
  return { result: { ...result, figures: { ...result.figures, ...byDns } }, shortfalls };
}

function byRuntimeApi(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { plane, watched, settled, loseWatched } = await startPlanes(stage, scale);
    const registrar = new Registrar(stage, plane, LOADED_SERVICE);
    const olds: Nginx[] = [];
    for (let number = 1; number <= scale.instances; number++) {
      const nginx = await stage.nginx({ name: `old-${number}` });
      await registrar.register(nginx);
      olds.push(nginx);
    }
    const origin = await startHaproxy(stage, watched);
    await settled();
    await waitUntil("HAProxy answers", async () => (await fetch(origin)).ok);
    const load = new LoadGenerator({
      targets: [{ id: "haproxy", origin }],
      requestsPerSecond: scale.requestsPerSecond,
      slowShare: scale.slowShare,
    });
    const setting = { stage, plane, registrar, load };
    const drains: DrainStats[] = [];
    for (const [i, old] of olds.entries()) {
      if (i === Math.floor(olds.length / 2)) await loseWatched();
      drains.push(await replace(setting, old));
    }
    return summarise(scale, await load.finish(), drains);
  });
}

/** Starts the control plane. Small runs use one replica and never kill it, because that blocks drains for 30 s. */
async function startPlanes(stage: Stage, scale: RunScale): Promise<Planes> {
  const { settleAfter, replicaDies } = scale;
  if (!replicaDies) {
    const plane = await startControlPlane(stage, { settleAfter });
    const settled = () => waitUntilSettled(plane);
    return { plane, watched: plane, settled, loseWatched: async () => undefined };
  }
  const { replicas } = await startCluster(stage, { settleAfter });
  const [watched, plane] = replicas as [Replica, Replica];
  return {
    plane,
    watched,
    settled: () => waitUntilAllSettled(replicas),
    async loseWatched() {
      await watched.kill();
      stage.note("the replica of `weir haproxy` is killed");
    },
  };
}

/** @returns the URL at which HAProxy listens */
export async function startHaproxy(
  stage: Stage,
  { address }: Pick<Plane, "address">,
  service = LOADED_SERVICE,
): Promise<string> {
  const port = await freePort();
  const socket = join(stage.directory, `${service}.sock`);
  const config = join(stage.directory, `haproxy-${service}.cfg`);
  await writeFile(config, haproxyConfig({ port, socket, backend: service }));
  stage.spawnCommand("haproxy", [findHaproxy() ?? "haproxy", "-db", "-f", config]);
  stage.weir("weir-haproxy", ["haproxy", "--server", address, "--socket", socket, service]);
  return `http://127.0.0.1:${port}`;
}

async function replace(
  { stage, plane, registrar, load }: Setting,
  old: Nginx,
): Promise<DrainStats> {
  const replacement = await stage.nginx({ name: old.name.replace("old", "new") });
  await registrar.register(replacement);
  await waitUntil(`HAProxy sends to ${replacement.name}`, async () => {
    const { served } = await load.report();
    return served.some(({ instance }) => instance === replacement.name);
  });
  const drain = await drainAndKill(stage, plane, LOADED_SERVICE, old);
  await registrar.deregister(old);
  stage.note(`${old.name}: SAFE after ${drain.waitedMs.toFixed(0)} ms, killed`);
  return drain;
}

function summarise(
  scale: RunScale,
  report: LoadTestReport,
  drains: readonly DrainStats[],
): RunOutcome {
  const figures = {
    requests: report.requests,
    failed: report.failed,
    replaced: drains.length,
    drain_wait_ms_max: Math.round(Math.max(...drains.map(({ waitedMs }) => waitedMs))),
    requests_per_second: Math.round(report.requests / report.seconds),
    latency_ms_p99: report.latencyMs.p99,
  };
  const shortfalls = [
    ...loadFailureLines(report),
    ...checkRequestRate(report, scale.requestsPerSecond * MIN_RATE_SHARE),
    ...drains
      .filter(({ agentCount }) => agentCount !== 1)
      .map(({ agentCount }) => `a drain waited for ${agentCount} agents instead of HAProxy's`),
  ];
  return buildRunOutcome("haproxy", figures, shortfalls);
}
