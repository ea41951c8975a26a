import { setTimeout as delay } from "node:timers/promises";
import { Pool } from "undici";
import { readExamplePipelines } from "../../support/docs/example-pipelines.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import { type Replica, startCluster } from "../harness/cluster.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type Job, PipelineSite } from "./pipeline-site.ts";

/** Only the step time differs from the examples. The small run also skips the steps that wait for requests. */
const VARIABLES = { full: { STEP_TIME: "3s" }, small: { STEP_TIME: "2s", STEPS: "50,100" } };

const REQUEST_EVERY_MS = 25;

/** After each job, this many requests must all reach the expected version. */
const CHECKED_REQUESTS = 200;

/** An instance that ends right after its start fails its release for 5 s. */
const REMOVAL_MS = 7_000;

interface Tally {
  runs: number;
  readonly wrongExits: string[];
  readonly wrongTraffic: string[];
}

/** Runs the commands of each example pipeline through the situations of a service's life, under constant requests. */
export async function runPipelinesScenario(
  { isSmall }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const tally: Tally = { runs: 0, wrongExits: [], wrongTraffic: [] };
  const outcome = (): RunOutcome => {
    const { runs, wrongExits, wrongTraffic } = tally;
    const figures = { runs, wrong_exit: wrongExits.length, wrong_traffic: wrongTraffic.length };
    return buildRunOutcome("pipelines", figures, [...wrongExits, ...wrongTraffic]);
  };
  await Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: "2s" });
    for (const server of cluster.addresses)
      await waitUntil(`${server} starts rollouts`, async () => {
        const start = ["rollout", "start", "unused", "--to=version=v1", "--server", server];
        return (await stage.command(start)).exit === 0;
      });
    const config = { controlPlane: cluster.addresses };
    const pool = new Pool(
      (await startAgent(stage, { id: "agent", controlPlane: "", config })).origin,
    );
    const env = { ...VARIABLES[isSmall ? "small" : "full"], WEIR_SERVER: cluster.addresses.join() };
    await Promise.all(
      Object.entries(readExamplePipelines()).map(async ([service, pipeline]) => {
        const site = new PipelineSite(
          stage,
          cluster.replicas[0] as Replica,
          service,
          pipeline,
          env,
        );
        const ask = () => versionAt(pool, service);
        const load = stage.load({ everyMs: REQUEST_EVERY_MS }, ask);
        await live(stage, site, ask, tally).finally(() => void load.stop());
      }),
    );
    return outcome();
  });
  return outcome();
}

/** @returns the version that has responded, or `none` */
async function versionAt(pool: Pool, service: string): Promise<string> {
  const request = { path: "/", method: "GET", headers: { host: `${service}.weir` } };
  const text = await pool.request(request).then(
    ({ body }) => body.text(),
    () => "",
  );
  return /^(v\w+)-/.exec(text)?.[1] ?? "none";
}

async function live(
  stage: Stage,
  site: PipelineSite,
  ask: () => Promise<string>,
  tally: Tally,
): Promise<void> {
  /** @param serving the version that must have all traffic afterwards; `undefined` while another job runs */
  const expect = async (
    what: string,
    job: Job,
    wanted: number | "red",
    serving?: string,
  ): Promise<void> => {
    const exit = await job.exit;
    const name = `${site.service}, ${what}`;
    tally.runs += 1;
    stage.note(`${name}: exit ${exit}`);
    if (wanted === "red" ? exit === 0 : exit !== wanted)
      tally.wrongExits.push(`${name}: exit ${exit}`);
    if (serving === undefined) return;
    const answers: string[] = [];
    while (answers.length < CHECKED_REQUESTS) answers.push(await ask());
    const others = answers.filter((version) => version !== serving);
    if (others.length > 0)
      tally.wrongTraffic.push(`${name}: ${others.length} requests went to ${others[0]}`);
  };
  const underWay = async (version: string): Promise<Job> => {
    const job = site.run(version);
    await waitUntil(`${version} gets requests`, async () => (await ask()) === version, {
      timeoutMs: 300_000,
    });
    return job;
  };

  await expect("a broken first deploy", site.run("v0bad"), 1);
  await delay(2_000);
  await expect("a first deploy", site.run("v1"), 0, "v1");
  await expect("a re-run of the first deploy", site.run("v1"), 0, "v1");
  await expect("a good release", site.run("v2"), 0, "v2");
  await expect("a re-run", site.run("v2"), 0, "v2");
  site.addBuild("v2", true);
  await expect("a re-run that deploys a broken build", site.run("v2"), 1);
  await site.stopBuild();
  await delay(REMOVAL_MS);
  site.addBuild("v2", false);
  await expect("a re-run that deploys a good build", site.run("v2"), 0, "v2");
  await site.stopBuild();
  await expect("a bad release", site.run("v3bad"), 1, "v2");
  await expect("a re-run of the bad release", site.run("v3bad"), 1, "v2");
  await expect("a re-run after a rollback", site.run("v2"), 0, "v2");

  const earlier = await underWay("v4");
  await expect("the later of two overlapping jobs", site.run("v5"), 6);
  await expect("the earlier of two overlapping jobs", earlier, 0, "v4");

  const cancelled = await underWay("v6");
  cancelled.cancel(true);
  await expect("a cancelled job", cancelled, "red", "v4");
  const lost = await underWay("v7");
  lost.cancel(false);
  await expect("a job whose runner is lost", lost, "red");
  await expect("a re-run of the lost job", site.run("v7"), 0, "v7");
  await expect("a revert", site.run("v2"), 0, "v2");
}
