/** Follows docs/tasks/docker.md on the engine that DOCKER_HOST names, checks the role's guarantees, and deploys under load. */

import assert from "node:assert/strict";
import { errorMessage } from "../../../src/shared/core/mesh-error.ts";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { Fixture } from "../../support/harness/fixture.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import {
  checkAgentRestart,
  checkStopsWithoutAgent,
  deploy,
  GUARANTEES_UNDER_LOAD,
  waitForInstances,
} from "./guarantees.ts";
import { CONTROL_PLANE, type Hosts, prepareHosts, type Shell } from "./hosts.ts";
import { checkLinkedDeploys } from "./linked-deploys.ts";
import { Load } from "./load.ts";

const DEPLOYS = 20;
const MAX_RESTART_MS = 5_000;

type Say = (line: string) => void;

export async function runDockerTest(say: Say): Promise<RunOutcome> {
  const fixture = new Fixture();
  const run = async (): Promise<RunOutcome> => {
    say("building the images");
    const hosts = await prepareHosts();
    fixture.defer(() =>
      hosts.example.run(
        "docker compose down -t 0; docker compose -f weir.yaml down --volumes; docker network rm -f weir-mesh",
      ),
    );
    fixture.defer(() => hosts.docker.run("docker compose down -t 0 --remove-orphans"));
    let outcome: RunOutcome | undefined;
    try {
      await followPage(hosts, say);
      outcome = await checkGuarantees(hosts, say);
      return outcome;
    } finally {
      if (outcome?.shortfalls.length !== 0)
        say(await hosts.example.run("docker compose -f weir.yaml logs --tail 40"));
    }
  };
  return await fixture.enter(run).finally(() => fixture.close());
}

async function followPage({ example, second }: Hosts, say: Say): Promise<void> {
  const page = markedCodeBlocksIn("docs/tasks/docker.md", "docker");
  say("the page: one host");
  assert.match(await example.run(`${page.get("one-host")}`), /web called orders on/);
  say(await example.run("docker compose -f weir.yaml exec -T server weir check"));
  await example.run(
    "nft delete table inet weir_docker; ip route del local 10.87.128.0/17 dev weir0 table local",
  );
  await waitUntil(
    "the agent restores its rules and its route",
    () =>
      example.run(
        "nft list table inet weir_docker; ip route show table local | grep 10.87.128.0/17",
      ),
    { intervalMs: 500 },
  );
  say("stops without the agent");
  await checkStopsWithoutAgent(example);
  await example.run("docker compose -f weir.yaml up --wait");
  await example.run(`${page.get("uninstall")}`);
  await waitUntil(
    async () => assert.equal(await example.run("docker ps -aqf name=weir-stop-guard"), ""),
    { intervalMs: 500 },
  );
  assert.doesNotMatch(
    await example.run("nft list tables; ip route show table all"),
    /weir_docker|weir0/,
  );

  say("the page: secured hosts");
  await second.run("weir init --state-dir server --identity operator");
  await second
    .start(
      `unset WEIR_IDENTITY; exec weir server --state-dir server --require-ca --listen 0.0.0.0:7400 --advertise ${CONTROL_PLANE}`,
    )
    .line(/gRPC API/);
  assert.match(
    await example.run(`${page.get("tokens")}${page.get("secured-host")}`),
    /web called orders on/,
  );
  await replaceCallerAndService(example, say);
  await example.run("docker compose down");
}

/** Replaces `web` and `orders` with one command, while the gateway receives POST requests. */
async function replaceCallerAndService(example: Shell, say: Say): Promise<void> {
  const output = await example.run(`
    (for i in 1 2 3; do docker compose up --wait --force-recreate >&2; sleep 3; done) & deploys=$!
    while kill -0 $deploys; do curl -sS -d order http://127.0.0.1:8000/ 2>&1 & sleep 0.1; done
    wait $deploys; wait`);
  const responses = output.split("\n");
  assert.deepEqual(
    responses.filter((line) => !line.startsWith("web called orders on")),
    [],
  );
  say(`three deploys of a service with its caller lost none of ${responses.length} requests`);
}

async function checkGuarantees(hosts: Hosts, say: Say): Promise<RunOutcome> {
  const services = ["web", "orders", "reports", "db", "archive", "job"]
    .map((name) => `--service ${name}`)
    .join(" ");
  await hosts.example.run(
    `AGENT_TOKEN=$(weir token create ${services}) docker compose -f weir-secure.yaml up --wait agent`,
  );
  await checkLinkedDeploys(hosts, say);
  await hosts.docker.run("docker compose up -d");
  for (const service of ["orders", "db"]) await waitForInstances(hosts, service);
  const load = new Load(hosts);
  const shortfalls: string[] = [];
  let guarantees = 0;
  const check = async (title: string, body: () => Promise<void>): Promise<void> => {
    const failure = await body().then(() => undefined, errorMessage);
    say(`${title}: ${failure ?? "ok"}`);
    if (failure === undefined) guarantees++;
    else shortfalls.push(`${title}: ${failure}`);
  };
  for (const [title, guarantee] of Object.entries(GUARANTEES_UNDER_LOAD))
    await check(title, async () => {
      const before = await load.totals();
      await guarantee(hosts, load);
      const after = await load.totals();
      assert.equal(
        after.failed + after.wrong,
        before.failed + before.wrong,
        after.problems.join("\n"),
      );
    });

  for (let number = 1; number <= DEPLOYS; number++) {
    await deploy(hosts, number <= DEPLOYS / 2 ? 3 : 1, number % 2);
    const { failed, slowestMs } = await load.totals(number % 2);
    say(`deploy ${number}: ${failed} failed so far, and the slowest request took ${slowestMs} ms`);
  }
  // The totals end here, because the containers' calls fail while their agent is down.
  const { requests, failed, wrong, slowestMs, problems } = await load.totals();
  let restartMs = 0;
  await check(
    "a restarted agent matches Docker within 5 s, and keeps the service addresses",
    async () => {
      restartMs = await checkAgentRestart(hosts);
      assert.ok(restartMs <= MAX_RESTART_MS, `it took ${restartMs} ms`);
    },
  );
  return buildRunOutcome(
    "docker",
    {
      guarantees,
      deploys: DEPLOYS,
      requests,
      failed,
      wrong,
      slowest_ms: slowestMs,
      restart_ms: restartMs,
    },
    [...shortfalls, ...problems],
  );
}
