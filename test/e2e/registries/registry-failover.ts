import { once } from "node:events";
import { createServer } from "node:http";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { startReplica, waitUntilAllSettled } from "../harness/cluster.ts";
import { installCondaProgram } from "../harness/conda-program.ts";
import { measureWithRetries } from "../harness/measure.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

const HOSTS = ["127.0.0.2", "127.0.0.3"];

/** The wait is longer than another replica may need to take over the health checks. */
const TAKEOVER_MS = 60_000;

/** The time for Traefik to notice a health change: one check interval plus two Traefik refreshes. */
const NOTICED_MS = 4_000;
const STEADY_MS = 5_000;

export const traefikBinary = () => installCondaProgram("traefik", "3.7.1");

export function runRegistryFailover(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const steadyMs = scale.isSmall ? 2_000 : STEADY_MS;
  return Stage.run(say, async (stage) => {
    const { replicas, ports } = await startReplicas(stage, scale);
    const consul = await balancer(stage, ports);
    const port = await freePort();
    const [failing] = await Promise.all(
      HOSTS.map((host) => startHost(stage, host, port, ports[0])),
    );
    const lists = new ListCheck(consul);
    const origin = await startTraefik(stage, consul);
    const load = new LoadGenerator({
      targets: [{ id: "traefik", origin }],
      host: "orders",
      requestsPerSecond: 100,
      slowShare: 0,
      bodyBytes: 100,
    });
    await lists.expect(HOSTS, steadyMs);
    stage.note("killing the replica that runs the checks");
    await replicas[0]?.kill();
    await lists.expect(HOSTS, scale.isSmall ? steadyMs : TAKEOVER_MS);
    const shortfalls: string[] = [];
    for (const isHealthy of [false, true]) {
      stage.note(isHealthy ? "the instance recovers" : "an instance fails its check");
      if (failing === undefined) break;
      failing.isHealthy = isHealthy;
      const hosts = HOSTS.slice(isHealthy ? 0 : 1);
      await (scale.isSmall ? lists.reach(hosts) : sleep(NOTICED_MS));
      const count = async () => {
        failing.requests = 0;
        await lists.expect(hosts, steadyMs);
        return failing.requests;
      };
      const got = await measureWithRetries(scale, count, (requests) => requests > 0 === isHealthy);
      if (got > 0 !== isHealthy)
        shortfalls.push(`the instance got ${got} requests; healthy: ${isHealthy}`);
    }
    const { requests, failed, failures } = await load.finish();
    shortfalls.push(...failures.map((one) => JSON.stringify(one)), ...lists.wrong.slice(0, 5));
    return buildRunOutcome(
      "registry-failover",
      { requests, failed, lists: lists.count, wrong_lists: lists.wrong.length },
      shortfalls,
    );
  });
}

class ListCheck {
  count = 0;
  readonly wrong: string[] = [];
  readonly #url: string;

  constructor(port: number) {
    this.#url = `http://127.0.0.1:${port}/v1/health/service/orders?passing`;
  }

  async expect(hosts: readonly string[], forMs: number): Promise<void> {
    for (const untilMs = performance.now() + forMs; performance.now() < untilMs; await sleep(100))
      await this.#look([hosts]);
  }

  /** Waits until every replica lists exactly `hosts`. In the meantime, only the first host may be missing. */
  async reach(hosts: readonly string[]): Promise<void> {
    let inARow = 0;
    await waitUntil(
      `the replicas list ${hosts}`,
      async () => {
        const listed = await this.#look([HOSTS, HOSTS.slice(1)]);
        inARow = listed === hosts.join() ? inARow + 1 : 0;
        return inARow >= 10 || sleep(100, false);
      },
      { timeoutMs: 2 * TAKEOVER_MS },
    );
  }

  /** Queries the instance list on a new connection, which reaches the next replica, and records a wrong list. */
  async #look(right: readonly (readonly string[])[]): Promise<string> {
    const response = await fetch(this.#url, { headers: { connection: "close" } });
    const entries = response.ok
      ? ((await response.json()) as { Service: { Address: string } }[])
      : [];
    const listed = entries
      .map(({ Service }) => Service.Address)
      .sort()
      .join();
    this.count++;
    if (!right.some((hosts) => listed === hosts.join()))
      this.wrong.push(`status ${response.status} lists "${listed}", not "${right[0]}"`);
    return listed;
  }
}

async function startReplicas(stage: Stage, { settleAfter }: RunScale) {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  stage.onClose(() => nats.stop());
  const ports = [await freePort(), await freePort(), await freePort()] as const;
  const starts = ports.map(async (port, at) =>
    startReplica(stage, {
      id: `replica-${at + 1}`,
      nats: nats.url,
      settleAfter,
      args: ["--consul", `127.0.0.1:${port}`],
      cut() {},
      heal() {},
      address: `127.0.0.1:${await freePort()}`,
      adminAddress: `127.0.0.1:${await freePort()}`,
    }),
  );
  const replicas = await Promise.all(starts);
  await waitUntilAllSettled(replicas);
  return { replicas, ports };
}

/** Starts a round-robin TCP proxy for `ports`, which skips ports that refuse connections. @returns its port */
async function balancer(stage: Stage, ports: readonly number[]): Promise<number> {
  let turn = 0;
  const relay = (client: Socket, tries: number): void => {
    const upstream = connect(ports[turn++ % ports.length] ?? 0, "127.0.0.1");
    const retry = () => (tries > 0 ? relay(client, tries - 1) : client.destroy());
    upstream.once("error", retry).once("connect", () => {
      upstream.off("error", retry).on("error", () => client.destroy());
      client
        .once("close", () => upstream.destroy())
        .pipe(upstream)
        .pipe(client);
    });
  };
  const port = await freePort();
  const server = createTcpServer((client) =>
    relay(
      client.on("error", () => undefined),
      ports.length,
    ),
  );
  await once(server.listen(port, "127.0.0.1"), "listening");
  stage.onClose(async () => server.close());
  return port;
}

/** Starts a server and registers it like Spring Cloud: the ID is the name plus the port, the same on every host. */
async function startHost(stage: Stage, host: string, port: number, consulPort: number) {
  const state = { isHealthy: true, requests: 0 };
  const server = createServer((request, response) => {
    const isCheck = request.url === "/health";
    if (!isCheck) state.requests++;
    request
      .resume()
      .once("end", () =>
        response.writeHead(isCheck && !state.isHealthy ? 503 : 200, { "x-instance": host }).end(),
      );
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(port, host), "listening");
  stage.onClose(async () => server.close().closeAllConnections());
  const Check = { HTTP: `http://${host}:${port}/health`, Interval: "1s" };
  const body = JSON.stringify({
    ID: `orders-${port}`,
    Name: "orders",
    Address: host,
    Port: port,
    Check,
  });
  const response = await fetch(`http://127.0.0.1:${consulPort}/v1/agent/service/register`, {
    method: "PUT",
    body,
  });
  if (!response.ok) throw new Error(await response.text());
  await waitUntil(`${host} passes its check`, async () => {
    const list = await fetch(`http://127.0.0.1:${consulPort}/v1/health/service/orders?passing`);
    return (await list.text()).includes(host);
  });
  return state;
}

/** Starts Traefik and waits until it routes requests. @returns its origin */
async function startTraefik(stage: Stage, consulPort: number): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const catalog = [`endpoint.address=127.0.0.1:${consulPort}`, "refreshInterval=1s", "watch=true"];
  stage.spawnCommand("traefik", [
    await traefikBinary(),
    ...[
      "--global.checkNewVersion=false",
      "--global.sendAnonymousUsage=false",
      `--entryPoints.web.address=${address}`,
    ],
    ...catalog.map((setting) => `--providers.consulCatalog.${setting}`),
    "--providers.consulCatalog.defaultRule=Host(`{{ .Name }}`) || Header(`X-Service`, `{{ .Name }}`)",
  ]);
  const origin = `http://${address}`;
  await waitUntil(
    "Traefik routes",
    async () => (await fetch(origin, { headers: { "x-service": "orders" } })).ok,
  );
  return origin;
}
