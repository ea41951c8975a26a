import { setTimeout as delay } from "node:timers/promises";
import { Pool } from "undici";
import {
  RELEASES as GENERATED,
  type ReleaseScenarioName,
} from "../../simulation/simulated-release.ts";
import { simulateRollouts } from "../../simulation/simulated-rollout.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { startAgent } from "../harness/agents.ts";
import {
  type Cluster,
  type Replica,
  startCluster,
  waitUntilAllSettled,
} from "../harness/cluster.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import {
  BASELINE_VERSION_BEHAVIOUR,
  buildReleaseScenario,
  RELEASE_SCENARIOS,
  type ReleaseScenario,
} from "./releases.ts";

/** The small run's releases. The latency threshold is relaxed, because a busy machine distorts latency. */
const SMALL = {
  releases: {
    good: buildReleaseScenario({ ...BASELINE_VERSION_BEHAVIOUR, failedShare: 0 }, "promoted"),
    errors: buildReleaseScenario(
      { ...BASELINE_VERSION_BEHAVIOUR, failedShare: 0.5 },
      "rolled-back",
    ),
  },
  plan: ["--steps=20,50,100", "--step-time=10s", "--latency-ratio=10"],
};

const FULL = { releases: RELEASE_SCENARIOS, plan: ["--steps=5,50,100", "--step-time=10s"] };

/** One in ten requests is a payment. */
const PATHS = ["/pay", ...Array(9).fill("/")];

/** The requests sent every 20 ms to each service under load, or 200 per second. */
const REQUESTS_A_TURN = 4;

/** The client's request timeout. */
const PATIENCE_MS = 3_000;

const RELEASES_AT_ONCE = 3;

interface End {
  readonly state: string;
  readonly problem?: string;
}

/** Runs the release scenarios on three replicas, killing the leader early on, and then simulates random releases. */
export async function runRolloutScenario(
  { isSmall }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const { releases, plan } = isSmall ? SMALL : FULL;
  const all: End[] = [];
  await Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(cluster.replicas);
    const leader = await waitUntil("a leader", () => leaderOf(cluster));
    const [other] = cluster.replicas.filter((one) => one !== leader) as [Replica];
    const config = { controlPlane: cluster.addresses };
    const pool = new Pool(
      (await startAgent(stage, { id: "agent", controlPlane: "", config })).origin,
    );
    const weir = (...args: string[]) =>
      stage.command([...args, "--server", cluster.addresses.join()]);
    const queue = Object.entries<ReleaseScenario>(releases).values();
    const leaderKilled = Promise.withResolvers<void>();
    const work = async (): Promise<void> => {
      for (const [service, release] of queue) {
        const registrar = new Registrar(stage, other, service);
        const team = { stage, service, registrar, plan, weir, ...callerOf(pool, service) };
        const end = await release(team).then(
          (state) => ({ state }),
          (error: Error) => ({ state: "", problem: `${service}: ${error.message}` }),
        );
        stage.note(`${service}: ${JSON.stringify(end)}`);
        all.push(end);
        // Start the next release only after the leader is killed, because a command fails if its replica dies mid-call.
        await leaderKilled.promise;
      }
    };
    const workers = Array.from({ length: RELEASES_AT_ONCE }, work);
    await waitUntil(
      "the good version is in its second step",
      async () => {
        await delay(1_000);
        const response = await fetch(`http://${other.adminAddress}/routes?service=good`);
        const { rollout: good } = (await response.json()) as {
          rollout?: { step: number; isOver: boolean };
        };
        return good !== undefined && (good.step > 0 || good.isOver);
      },
      { timeoutMs: 900_000 },
    );
    const killed = await waitUntil("a leader", () => leaderOf(cluster));
    await killed.kill();
    stage.note(`killed the leader, ${killed.id}`);
    leaderKilled.resolve();
    await Promise.all(workers);
    return resultOf(all, 0, say);
  });
  return resultOf(all, isSmall ? 0 : 1_000, say);
}

function callerOf(pool: Pool, own: string) {
  const ask = async (service = own): Promise<string> => {
    const response = await pool.request({
      path: PATHS[Math.floor(Math.random() * PATHS.length)],
      method: "GET",
      headers: { host: `${service}.weir` },
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    return response.body.text();
  };
  async function underLoad<Result>(work: () => Promise<Result>): Promise<Result> {
    const load = new LoadLoop({ everyMs: 20 }, () =>
      Promise.all(Array.from({ length: REQUESTS_A_TURN }, () => ask())),
    );
    return work().finally(() => void load.stop());
  }
  return { ask, underLoad };
}

function resultOf(ends: readonly End[], count: number, say: (line: string) => void): RunOutcome {
  const problems = ends.flatMap(({ problem }) => problem ?? []);
  const simulated = (Object.keys(GENERATED) as ReleaseScenarioName[]).map((kind) => {
    const verdicts = simulateRollouts(count, kind);
    if (count > 0) say(`generated, ${kind}: ${JSON.stringify(verdicts)}`);
    return { ...verdicts, kind, verdict: GENERATED[kind].verdict };
  });
  const same = simulated.find(({ kind }) => kind === "same");
  const bad = simulated.filter(({ verdict }) => verdict !== "promoted");
  const figures = {
    releases: ends.length,
    good_promoted: ends.filter(({ state }) => state === "promoted").length,
    bad_rolled_back: ends.filter(({ state }) => state === "rolled-back").length,
    wrong: problems.length,
    simulated_good_promoted: same?.right ?? 0,
    simulated_good_rolled_back: same?.wrong ?? 0,
    simulated_bad_promoted: bad.reduce((sum, { wrong }) => sum + wrong, 0),
    simulated_most_wrong: Math.max(...simulated.map(({ wrong }) => wrong)),
  };
  const off = simulated.filter(({ wrong }) => wrong > count / 100);
  return buildRunOutcome("rollout", figures, [
    ...problems,
    ...off.map(({ kind, wrong }) => `${wrong} generated releases of the kind ${kind} end wrongly`),
  ]);
}

async function leaderOf({ replicas }: Cluster): Promise<Replica | undefined> {
  const response = await fetch(`http://${replicas[0]?.adminAddress}/members`);
  const { leader } = (await response.json()) as { leader: string };
  return replicas.find(({ id }) => id === leader);
}
