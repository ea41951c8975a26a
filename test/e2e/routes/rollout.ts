import { setTimeout as delay } from "node:timers/promises";
import { Pool } from "undici";
import { NEW_VERSIONS, simulateRollouts } from "../../simulation/simulated-rollout.ts";
import { waitUntil } from "../../support/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import {
  type Cluster,
  type Replica,
  startCluster,
  waitUntilAllSettled,
} from "../harness/cluster.ts";
import { Keeper } from "../harness/keeper.ts";
import { type Run, runOf, type Scale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startVersion } from "./versions.ts";

const OLD = { failedShare: 0.005, delayMs: 20 };

/** By service: its new version, and how `weir rollout start --wait` must end. */
const CASES = {
  good: { version: OLD, state: "promoted", exit: 0, answers: "v2" },
  errors: { version: { ...OLD, failedShare: 0.05 }, state: "rolled-back", exit: 1, answers: "v1" },
  slow: { version: { ...OLD, delayMs: 60 }, state: "rolled-back", exit: 1, answers: "v1" },
  silent: { version: OLD, state: "too-few-requests", exit: 7, answers: undefined },
};

/** On a busy machine, latency says nothing about a version. */
const SMALL = {
  cases: {
    good: { ...CASES.good, version: { ...OLD, failedShare: 0 } },
    errors: { ...CASES.errors, version: { ...OLD, failedShare: 0.5 } },
  },
  plan: ["--steps=20,50,100", "--step-time=10s", "--latency-ratio=10"],
};

/** Of each service that has traffic, every 20 ms: 200 a second. */
const REQUESTS_A_TURN = 4;

/** Four rollouts at once in a cluster of three replicas, whose leader is killed during them; and the simulation. */
export function rollout({ isSmall }: Scale, say: (line: string) => void): Promise<Run> {
  const { cases, plan: steps } = isSmall ? SMALL : { cases: CASES, plan: ["--step-time=10s"] };
  return Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(cluster.replicas);
    const leader = await waitUntil("a leader", 60_000, () => leaderOf(cluster));
    const [other] = cluster.replicas.filter((one) => one !== leader) as [Replica];
    const config = { controlPlane: cluster.addresses };
    const pool = new Pool(
      (await startAgent(stage, { id: "agent", controlPlane: "", config })).origin,
    );
    const ask = async (service: string): Promise<string> => {
      const response = await pool.request({
        path: "/",
        method: "GET",
        headers: { host: `${service}.weir` },
      });
      return response.body.text();
    };
    const server = ["--server", cluster.addresses.join(), "-o", "json"];
    const ends = Object.entries(cases).map(async ([service, wanted]) => {
      const keeper = new Keeper(stage, other, service);
      await keeper.register(await startVersion(stage, "v1", OLD));
      await keeper.register(await startVersion(stage, "v2", wanted.version));
      const stop = keepAsking(wanted.answers === undefined ? undefined : () => ask(service));
      const timeout = service === "silent" ? "30s" : "10m";
      const plan = ["--to", "version=v2", ...steps, "--step-timeout", timeout];
      const { exit, stdout, stderr } = await stage.command([
        "rollout",
        "start",
        service,
        ...plan,
        "--wait",
        ...server,
      ]);
      stop();
      const { state = stderr, detail = "" } = stdout === "" ? {} : JSON.parse(stdout).rollout;
      stage.note(`${service}: ${state}, exit ${exit}: ${detail}`);
      const answers =
        wanted.answers &&
        new Set(await Promise.all(Array.from({ length: 50 }, () => ask(service))));
      const found = { state, exit, answers: answers && [...answers].join() };
      return {
        service,
        state,
        isRight: Object.entries(found).every(
          ([name, value]) => value === Reflect.get(wanted, name),
        ),
      };
    });
    await waitUntil("the good version is in its second step", 900_000, async () => {
      await delay(1_000);
      const response = await fetch(`http://${other.adminAddress}/routes?service=good`);
      const { rollout: good } = (await response.json()) as {
        rollout?: { step: number; isOver: boolean };
      };
      return good !== undefined && (good.step > 0 || good.isOver);
    });
    const killed = await waitUntil("a leader", 60_000, () => leaderOf(cluster));
    await killed.kill();
    stage.note(`killed the leader, ${killed.id}`);
    return resultOf(await Promise.all(ends), isSmall ? 0 : 1_000);
  });
}

function resultOf(
  ends: readonly { service: string; state: string; isRight: boolean }[],
  simulated: number,
): Run {
  const right = (state: string): number =>
    ends.filter((end) => end.isRight && end.state === state).length;
  const wrong = ends.filter(({ isRight }) => !isRight);
  const [good, ...bad] = Object.values(NEW_VERSIONS).map((version) =>
    simulateRollouts(simulated, version),
  );
  const figures = {
    good_promoted: right("promoted"),
    bad_rolled_back: right("rolled-back"),
    wrong: wrong.length,
    simulated_good_promoted: good?.promoted ?? 0,
    simulated_good_rolled_back: good?.["rolled-back"] ?? 0,
    simulated_bad_promoted: bad.reduce((sum, { promoted = 0 }) => sum + promoted, 0),
  };
  const isOff = Math.max(figures.simulated_good_rolled_back, figures.simulated_bad_promoted) > 10;
  const lines = wrong.map(({ service, state }) => `${service} ended wrongly: ${state}`);
  return runOf("rollout", figures, [...lines, ...(isOff ? ["the simulation errs too often"] : [])]);
}

/** @returns how to stop */
function keepAsking(ask: (() => Promise<unknown>) | undefined): () => void {
  const timer = setInterval(() => {
    for (let i = 0; i < REQUESTS_A_TURN; i++) ask?.().catch(() => undefined);
  }, 20);
  return () => clearInterval(timer);
}

async function leaderOf({ replicas }: Cluster): Promise<Replica | undefined> {
  const response = await fetch(`http://${replicas[0]?.adminAddress}/members`);
  const { leader } = (await response.json()) as { leader: string };
  return replicas.find(({ id }) => id === leader);
}
