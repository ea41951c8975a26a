import assert from "node:assert/strict";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Hosts, Shell } from "./hosts.ts";
import type { Load } from "./load.ts";

const AGENT = "weir-host-agent-1";
const RARELY = { intervalMs: 300 };

/** What the clients in application.mjs print. */
type Answer = Partial<Record<"error" | "service" | "caller" | "address", string>>;

type Guarantee = (hosts: Hosts, load: Load) => Promise<void>;

/** The guarantees that are checked under load, in order. Each ends with one or more healthy replicas of `orders`. */
export const GUARANTEES_UNDER_LOAD: Readonly<Record<string, Guarantee>> = {
  async "the requests of one connection are balanced over three containers"(hosts) {
    await deploy(hosts, 3);
    assert.deepEqual(await call(hosts, "spread orders:8080/0"), { hosts: 3, connections: 1 });
  },

  async "scaling down, restarts and changed images lose no request"(hosts, load) {
    for (const replicas of [3, 1]) {
      await deploy(hosts, replicas);
      await hosts.docker.run("docker compose restart orders");
      await load.totals();
      for (const version of [1, 0]) {
        await deploy(hosts, replicas, version);
        await load.totals(version);
      }
    }
  },

  async "a stop completes the requests in flight, and loses none while another instance remains"(
    hosts,
  ) {
    const { answer } = await startSlowRequest(hosts, 4_000);
    await hosts.docker.run("docker compose stop reports");
    assert.equal((await answer).service, "reports");
    assert.equal(
      await hosts.docker.run("docker inspect -f '{{.State.ExitCode}}' weir-e2e-reports-1"),
      "0",
    );
    await deploy(hosts, 3);
    await hosts.docker.run("docker stop $(docker compose ps -q orders | head -1)");
  },

  async "one slow drain delays no other container"(hosts) {
    const { answer } = await startSlowRequest(hosts, 14_000);
    await hosts.docker.run("docker kill --signal CONT weir-e2e-reports-1");
    const stopOthers = async (): Promise<void> => {
      await hosts.docker.run(
        "docker run -d --rm --name weir-e2e-quick --network weir-mesh --stop-signal CONT --stop-timeout 60 -l weir.mesh/service=reports -l weir.mesh/port=8080 weir-e2e:0 serve reports",
      );
      await waitForInstances(
        hosts,
        "reports",
        (await runningIds(hosts, "reports")).filter((id) => id.includes("quick")),
      );
      await hosts.docker.run("docker stop weir-e2e-quick $(docker compose ps -q orders | head -1)");
    };
    const others = stopOthers();
    assert.equal(
      await Promise.race([others.then(() => "others"), answer.then(() => "slow")]),
      "others",
    );
    assert.equal((await answer).service, "reports");
  },

  async "a container's first call carries its identity, and an unlabelled container has none"(
    hosts,
  ) {
    const runOnce = async (args: string): Promise<Answer> =>
      JSON.parse(await hosts.docker.run(`docker compose run --rm -T ${args}`));
    const { address } = await call(hosts, "resolve orders");
    // Docker gives each of these containers the address of the previous one.
    for (const [service, target] of [
      ["job", "orders"],
      ["web", address],
      ["job", "orders.weir"],
    ]) {
      const { caller, error } = await runOnce(
        `-l weir.mesh/service=${service} unlabelled post ${target}:8080/0`,
      );
      assert.equal(caller ?? error, `spiffe://weir/ns/default/svc/${service}`);
    }
    assert.match(
      (await runOnce(`unlabelled post ${address}:8080/0`)).error ?? "",
      /ECONNRESET|EPIPE/,
    );
  },

  async "a forbidden caller gets 403, also at a container's own address"(hosts) {
    await hosts.second.run(
      "echo '{ kind: Access, name: orders, spec: { allow: [{ callers: [web, remote] }] } }' | weir apply -f -",
    );
    await waitUntil(
      async () => assert.match((await call(hosts, "post orders:8080/0", "db")).error ?? "", /^403/),
      RARELY,
    );
    const address = await hosts.docker.run(
      "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $(docker compose ps -q orders | head -1)",
    );
    assert.match((await call(hosts, `post ${address}:8080/0`, "db")).error ?? "", /^403/);
    assert.equal((await call(hosts, `post ${address}:8080/0`)).service, "orders");
    assert.match((await call(hosts, `greet ${address}:5432`)).error ?? "", /ECONNREFUSED/);
  },

  async "two TCP services use port 5432 while the host publishes it"(hosts) {
    for (const service of ["db", "archive"])
      assert.deepEqual(await call(hosts, `greet ${service}:5432`), { service });
    assert.match(
      await hosts.docker.run("node application.mjs greet 127.0.0.1:5432"),
      /"published"/,
    );
  },
};

/** Kills the agent, and replaces a container in its absence. @returns the time from its start until the registrations match */
export async function checkAgentRestart(hosts: Hosts): Promise<number> {
  const { docker } = hosts;
  const { address } = await call(hosts, "resolve orders");
  await docker.run(
    `docker kill ${AGENT}; docker rm -f $(docker compose ps -aq orders); docker compose up -d --scale orders=2 orders`,
  );
  const expected = await runningIds(hosts, "orders");
  await docker.run(`docker start ${AGENT}`);
  const startMs = Date.now();
  await waitForInstances(hosts, "orders", expected);
  const tookMs = Date.now() - startMs;
  assert.equal((await call(hosts, `post ${address}:8080/0`)).service, "orders");
  assert.equal((await call(hosts, "resolve orders")).address, address);
  assert.deepEqual(await call(hosts, "greet db:5432"), { service: "db" });
  return tookMs;
}

/** Stops a container of the manual's example while the agent hangs, is down, and has been removed. */
export async function checkStopsWithoutAgent(example: Shell): Promise<void> {
  for (const [fault, repair] of [
    [`docker pause ${AGENT}`, `docker unpause ${AGENT}`],
    [`docker kill ${AGENT}`, "true"],
    ["docker compose -f weir.yaml down", "true"],
  ]) {
    const exitCode = await example.run(`
      docker compose up --wait orders >&2; ${fault} >&2; docker compose stop orders >&2; ${repair} >&2
      docker inspect -f '{{.State.ExitCode}}' $(docker compose ps -aq orders | head -1)`);
    assert.equal(exitCode, "143", `SIGTERM has not ended the container after ${fault}`);
  }
}

export async function deploy(hosts: Hosts, replicas: number, version = 0): Promise<void> {
  await hosts.docker.run(
    `VERSION=${version} docker compose up -d --scale orders=${replicas} orders`,
  );
  await waitForInstances(hosts, "orders");
}

/** Waits until the healthy instances of a service are exactly its running containers. */
export async function waitForInstances(
  hosts: Hosts,
  service: string,
  ids?: readonly string[],
): Promise<void> {
  const expected = ids ?? (await runningIds(hosts, service));
  await waitUntil(async () => {
    const { endpoints }: { endpoints: { id: string; state: string }[] } = JSON.parse(
      await hosts.second.run(`weir endpoints ${service} -o json`),
    );
    assert.deepEqual(
      endpoints
        .filter(({ state }) => state === "healthy")
        .map(({ id }) => id)
        .sort(),
      expected,
    );
  }, RARELY);
}

async function runningIds({ docker }: Hosts, service: string): Promise<string[]> {
  return (
    await docker.run(
      `docker ps -f label=weir.mesh/service=${service} --format '{{.Names}}@{{.ID}}'`,
    )
  )
    .split("\n")
    .sort();
}

async function call({ docker }: Hosts, args: string, caller = "web"): Promise<Answer> {
  return JSON.parse(
    await docker.run(`docker exec weir-e2e-${caller}-1 node /application.mjs ${args}`),
  );
}

/** Resolves when the request has arrived at a new container of `reports`. */
async function startSlowRequest(
  hosts: Hosts,
  durationMs: number,
): Promise<{ answer: Promise<Answer> }> {
  await hosts.docker.run("docker compose up -d --force-recreate reports");
  await waitForInstances(hosts, "reports");
  const answer = call(hosts, `post reports:8080/${durationMs} slow`);
  await hosts.docker.start("exec docker logs -f weir-e2e-reports-1").line(/has arrived/);
  return { answer };
}
