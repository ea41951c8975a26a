/** Restarts every part while a machine is in maintenance, and counts what still reaches the machine. */
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { outcomeOf } from "../callers/checks.ts";
import { sendTo } from "../callers/http-callers.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { type Replica, startReplica, waitUntilAllSettled } from "../harness/cluster.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { type Program, Stage } from "../harness/stage.ts";

const [MACHINE, OTHER] = ["127.0.0.2", "127.0.0.3"];

/** Each service is named after the way in which it registers. */
const SERVICES = ["native", "consul", "eureka", "nacos"] as const;

const APPLICATION = fileURLToPath(new URL("application.ts", import.meta.url));

type Ports = Record<"consul" | "eureka" | "nacos" | "nacos-http", string>;

/** A process that can be restarted. */
interface Part {
  readonly name: string;
  program(): Program;
  restart(): Promise<unknown>;
}

export function runMaintenanceTest(
  { isSmall }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { replicas, ports } = await startReplicas(stage);
    const servers = replicas.map(({ address }) => address);
    const weir = (...args: string[]) => stage.commandOutput([...args, "--server", servers.join()]);
    const [parts] = await Promise.all(
      [MACHINE, OTHER].map((host) => startMachine(stage, host, servers, ports)),
    );
    const caller = await startAgent(stage, {
      id: "caller",
      controlPlane: "",
      config: { controlPlane: servers },
    });
    const traffic = new Traffic(stage, caller, ports);
    await traffic.reaches(MACHINE, SERVICES);
    await traffic.reaches(OTHER, SERVICES);
    let restarts = 0;
    const restart = async (some: readonly Part[], signal: "SIGTERM" | "SIGKILL"): Promise<void> => {
      stage.note(`${signal}: ${some.map(({ name }) => name).join(", ")}`);
      for (const one of some) one.program().signal(signal);
      await Promise.all(some.map((one) => one.program().exited));
      await Promise.all(some.map((one) => one.restart()));
      await waitUntilAllSettled(replicas);
      // A request can only leak while the machine is registered.
      for (const service of SERVICES)
        await waitUntil(`${service} has registered at ${MACHINE}`, async () =>
          (await weir("endpoints", service)).includes(MACHINE),
        );
      await delay(2_000);
      await traffic.reaches(OTHER, SERVICES);
      restarts += some.length;
    };
    const signals = isSmall ? (["SIGKILL"] as const) : (["SIGTERM", "SIGKILL"] as const);
    const [agent, native, ...others] = parts as [Part, Part, ...Part[]];
    const ofReplicas = replicas.map((one) => ({ ...one, name: one.id }));
    stage.note(await weir("maintenance", "start", MACHINE, "--reason", "patching"));
    traffic.closed = SERVICES;
    const rounds = [
      [native, ...others],
      [agent],
      [{ ...caller, name: "caller" }],
      ...(isSmall ? [] : ofReplicas.map((one) => [one])),
      ofReplicas,
      [...ofReplicas, agent, native, ...others],
    ];
    for (const signal of signals) for (const some of rounds) await restart(some, signal);
    traffic.closed = [];
    await weir("maintenance", "end", MACHINE);
    await traffic.reaches(MACHINE, SERVICES);
    // An operator's drain outlasts the agent, and ends with the application.
    stage.note(await weir("drain", "native", MACHINE));
    traffic.closed = ["native"];
    for (const signal of signals)
      for (const some of [[agent], ofReplicas, [agent, ...ofReplicas]]) await restart(some, signal);
    traffic.closed = [];
    await restart([native, agent], "SIGTERM");
    await traffic.reaches(MACHINE, ["native"]);
    const figures = { restarts, requests: traffic.requests, leaked_requests: traffic.leaks.length };
    return buildRunOutcome("maintenance", figures, traffic.leaks.slice(0, 10));
  });
}

async function startReplicas(stage: Stage): Promise<{ replicas: Replica[]; ports: Ports[] }> {
  const nats = await NatsServerProcess.start({ hasJetStream: true, logPath: stage.logFor("nats") });
  stage.onClose(() => nats.stop());
  const ports: Ports[] = [];
  const starts = [1, 2, 3].map(async (number) => {
    const own = {
      consul: await freeAddress(),
      eureka: await freeAddress(),
      nacos: await freeAddress(),
      "nacos-http": await freeAddress(),
    };
    ports.push(own);
    return startReplica(stage, {
      id: `replica-${number}`,
      nats: `nats://127.0.0.1:${nats.port}`,
      settleAfter: "5s",
      // The readers of this run keep no list.
      args: [
        ...Object.entries(own).flatMap(([flag, address]) => [`--${flag}`, address]),
        "--reader-cache-times",
        "consul=1s,eureka=1s,nacos=1s",
      ],
      cut() {},
      heal() {},
      address: await freeAddress(),
      adminAddress: await freeAddress(),
    });
  });
  const replicas = await Promise.all(starts);
  await waitUntilAllSettled(replicas);
  return { replicas, ports };
}

/** @returns the machine's agent, followed by its applications in the order of `SERVICES` */
async function startMachine(
  stage: Stage,
  host: string,
  servers: readonly string[],
  ports: readonly Ports[],
): Promise<Part[]> {
  const applications: (Part & { port: number })[] = [];
  for (const service of SERVICES) {
    const [name, port] = [`${service}-${host}`, await freePort()];
    const registries = service === "native" ? [] : ports.map((one) => one[service]);
    let program: Program;
    const restart = (): Promise<unknown> => {
      program = stage.spawnCommand(name, [
        process.execPath,
        APPLICATION,
        service,
        host,
        String(port),
        ...registries,
      ]);
      return waitUntil(
        `${name} listens`,
        async () => (await fetch(`http://${host}:${port}/health`)).ok,
      );
    };
    await restart();
    applications.push({ name, port, program: () => program, restart });
  }
  const instances = [{ service: "native", id: host, address: host, port: applications[0]?.port }];
  const agent = await startAgent(stage, {
    id: `agent-${host}`,
    controlPlane: "",
    config: { controlPlane: servers, instances },
  });
  return [{ ...agent, name: agent.id }, ...applications];
}

/** Calls each service through an agent, and through the lists of all three registries at every replica. */
class Traffic {
  /** The services whose instances on the machine must get no requests. */
  closed: readonly string[] = [];
  readonly leaks: string[] = [];
  requests = 0;
  readonly #seen = new Set<string>();

  constructor(stage: Stage, caller: AgentProcess, ports: readonly Ports[]) {
    for (const service of SERVICES) {
      stage.load({ pauseMs: 20 }, () =>
        this.#send(service, "agent", async () => [new URL(caller.origin).host]),
      );
      for (const own of ports)
        for (const [via, list] of Object.entries(LISTS))
          stage.load({ pauseMs: 300 }, () => this.#send(service, via, () => list(own, service)));
    }
  }

  /** Waits until new requests have reached the services on a host, in each of the four ways. */
  async reaches(host: string, services: readonly string[]): Promise<void> {
    this.#seen.clear();
    for (const service of services)
      for (const via of ["agent", ...Object.keys(LISTS)])
        await waitUntil(`${via} reaches ${service} at ${host}`, () =>
          this.#seen.has(`${via} ${service} ${host}`),
        );
  }

  async #send(service: string, via: string, list: () => Promise<string[]>): Promise<void> {
    const wasClosed = this.closed.includes(service);
    for (const address of await list().catch(() => [])) {
      const host = await sendTo(address, service, { path: "/", headers: {} }).then(
        outcomeOf,
        String,
      );
      this.requests++;
      this.#seen.add(`${via} ${service} ${host}`);
      if (host === MACHINE && wasClosed && this.closed.includes(service))
        this.leaks.push(
          `${new Date().toISOString()}: a request for ${service} leaked through ${via}`,
        );
    }
  }
}

async function read<Body>(url: string): Promise<Body> {
  const response = await fetch(`http://${url}`, { headers: { accept: "application/json" } });
  return (await response.json()) as Body;
}

/** The addresses that each registry's clients would call. */
const LISTS: Readonly<Record<string, (ports: Ports, service: string) => Promise<string[]>>> = {
  async consul({ consul }, service) {
    const entries = await read<{ Service: { Address: string; Port: number } }[]>(
      `${consul}/v1/health/service/${service}?passing`,
    );
    return entries.map(({ Service }) => `${Service.Address}:${Service.Port}`);
  },
  async eureka({ eureka }, service) {
    type Instance = { status: string; hostName: string; port: { $: number } };
    const { application } = await read<{ application: { instance: Instance[] } }>(
      `${eureka}/eureka/apps/${service}`,
    );
    return application.instance.flatMap(({ status, hostName, port }) =>
      status === "UP" ? `${hostName}:${port.$}` : [],
    );
  },
  async nacos(ports, service) {
    const { hosts } = await read<{ hosts: { ip: string; port: number }[] }>(
      `${ports["nacos-http"]}/nacos/v1/ns/instance/list?healthyOnly=true&serviceName=${service}`,
    );
    return hosts.map(({ ip, port }) => `${ip}:${port}`);
  },
};
