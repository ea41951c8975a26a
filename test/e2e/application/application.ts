import { waitUntil } from "../../support/harness/wait-until.ts";
import { SimulatedNetwork } from "../cluster/network.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { type SpawnedProgram, Stage } from "../harness/stage.ts";
import { type AppClientProgram, CLIENT_PROGRAMS, RunningClient, speaksHttp } from "./callers.ts";
import { runInContainer, type SimulatedContainer } from "./containers.ts";
import { findFailingMethod } from "./failing-method.ts";
import {
  APP_SERVICES,
  type ApplicationMesh,
  type AppServiceName,
  startApplicationMesh,
  WAIT_TIMEOUT_MS,
} from "./mesh.ts";

const SERVICE_NAMES = Object.keys(APP_SERVICES) as AppServiceName[];

/** The number of callers that start at once. More would starve the running programs of CPU time. */
const GROUP = 3;

/**
 * Simulates a corporate proxy, at a closed port. The agent then sets no proxy variables, so clients depend on traffic
 * capture.
 */
const COMPANY_PROXY = ["http_proxy=http://127.0.0.1:9", "https_proxy=http://127.0.0.1:9"];

interface Instance {
  readonly service: AppServiceName;
  readonly container: SimulatedContainer;
  readonly agent: SpawnedProgram;
}

/**
 * Runs an application with unchanged addresses through a rolling deploy, in a strict mesh on three hosts: first without
 * privileges, and then with `--capture`. Needs root to create the hosts.
 */
export function runApplicationTest(say: (line: string) => void): Promise<RunOutcome> {
  const whyNot = SimulatedNetwork.whyNot();
  if (whyNot !== undefined) throw new Error(whyNot);
  return Stage.run(say, async (stage) => {
    const mesh = await startApplicationMesh(stage);
    const rounds = [new Round(mesh, "plain"), new Round(mesh, "capture")];
    for (const round of rounds) await round.run();
    const callers = rounds.flatMap((round) => round.callers);
    const sum = (count: (caller: RunningClient) => number): number =>
      callers.reduce((total, caller) => total + count(caller), 0);
    const answered = callers.filter(({ answers }) => answers.length > 0);
    const figures = {
      clients: new Set(answered.map(({ client }) => client)).size,
      requests: sum(({ requests }) => requests),
      failed: sum(({ failures }) => failures.length),
      unbalanced: new Set(rounds.flatMap(({ unbalanced }) => unbalanced)).size,
      bypassed: sum(({ bypassed }) => bypassed),
      clicks_to_failing_method: Math.max(...rounds.map(({ clicks }) => clicks)),
      failed_by_design: sum(({ failedByDesign }) => failedByDesign),
    };
    return buildRunOutcome("application", figures, [
      ...rounds.flatMap(({ shortfalls }) => shortfalls),
      ...callers.flatMap(({ container: { name }, failures, bypassed }) => [
        ...(failures.length > 0 ? [`${name}: ${failures.length} failed: ${failures[0]}`] : []),
        ...(bypassed > 0 ? [`${name}: ${bypassed} calls went around the mesh`] : []),
      ]),
    ]);
  });
}

/** One full run of the application, with or without traffic capture. */
class Round {
  readonly callers: RunningClient[] = [];
  readonly unbalanced: AppClientProgram[] = [];
  readonly shortfalls: string[] = [];
  clicks = 0;
  readonly #mesh: ApplicationMesh;
  readonly #mode: "plain" | "capture";
  readonly #flags: readonly string[];
  readonly #instances = new Set<Instance>();

  constructor(mesh: ApplicationMesh, mode: "plain" | "capture") {
    this.#mesh = mesh;
    this.#mode = mode;
    this.#flags = mode === "capture" ? ["--capture"] : [];
  }

  async run(): Promise<void> {
    for (const [place, service] of SERVICE_NAMES.entries()) {
      await this.#startInstance(service, "1a", place);
      await this.#startInstance(service, "1b", place + 1);
      await waitUntil(
        `${service} has two instances`,
        () => this.#mesh.weir("endpoints", service, "--wait", "2"),
        { timeoutMs: WAIT_TIMEOUT_MS },
      );
    }
    this.#note("two instances of each service run");
    const callers = await this.#startCallers(CLIENT_PROGRAMS, "", []);
    await this.#checkBalance(callers);
    if (this.#mode === "plain") await this.#findFailingMethod();
    await this.#callDirectly(callers.filter(({ client }) => speaksHttp(client)));
    for (const old of [...this.#instances]) await this.#replace(old);
    await this.#checkBalance(callers);
    await Promise.all(callers.map((caller) => caller.stop()));
    if (this.#mode === "capture") {
      const others = await this.#startCallers(
        CLIENT_PROGRAMS.filter(speaksHttp),
        "-proxied",
        COMPANY_PROXY,
      );
      await this.#checkBalance(others);
      await Promise.all(others.map((caller) => caller.stop()));
    }
    this.#note("the clients have stopped");
    await Promise.all([...this.#instances].map((instance) => this.#stop(instance)));
  }

  async #findFailingMethod(): Promise<void> {
    const { row, clicks } = await findFailingMethod(this.#mesh);
    this.clicks = clicks;
    this.#note(`after ${clicks} clicks the dashboard shows ${row}`);
    if (!/^shop\.Orders\/Cancel .* 100 % INTERNAL$/.test(row))
      this.shortfalls.push(`the dashboard's first operation is ${row}`);
  }

  async #startInstance(service: AppServiceName, suffix: string, place: number): Promise<Instance> {
    const { port, protocol, command } = APP_SERVICES[service];
    const name = `${service}-${this.#mode}-${suffix}`;
    const container = await this.#mesh.containers.create(name, place);
    const agent = await this.#mesh.agent(container, service, [
      ...[...this.#flags, "--service", service, "--port", `${port}`, "--protocol", protocol],
      ...["--", "sh", "-c", command, `state/${name}-data`],
    ]);
    const instance = { service, container, agent };
    this.#instances.add(instance);
    this.#publish();
    return instance;
  }

  async #stop(instance: Instance): Promise<void> {
    this.#instances.delete(instance);
    this.#publish();
    instance.agent.signal("SIGTERM");
    await instance.agent.exited;
  }

  #publish(): void {
    this.#mesh.containers.publish(
      [...this.#instances].map(({ service, container }) => ({ name: service, ip: container.ip })),
    );
  }

  async #replace(old: Instance): Promise<void> {
    const { name, host } = old.container;
    const { container } = await this.#startInstance(old.service, `2${name.at(-1)}`, host);
    await waitUntil(
      `${container.name} answers`,
      () => this.callers.some(({ answers }) => answers.includes(container.name)),
      { timeoutMs: WAIT_TIMEOUT_MS },
    );
    await this.#stop(old);
    this.#note(`${container.name} has replaced ${name}`);
  }

  async #startCallers(
    clients: readonly AppClientProgram[],
    suffix: string,
    variables: readonly string[],
  ): Promise<RunningClient[]> {
    const start = async (client: AppClientProgram, place: number): Promise<RunningClient> => {
      const { name, calls, command } = client;
      const container = await this.#mesh.containers.create(`${name}-${this.#mode}${suffix}`, place);
      const own = speaksHttp(client) ? ["--service", name, "--port", "8080"] : [];
      const upstream = ["--upstream", `${calls}:${APP_SERVICES[calls].port}`];
      const args = [...this.#flags, ...own, ...upstream, "--", ...command];
      const agent = await this.#mesh.agent(container, name, args, variables);
      const caller = new RunningClient(client, container, agent);
      await caller.nextCall();
      return caller;
    };
    const callers: RunningClient[] = [];
    for (let first = 0; first < clients.length; first += GROUP)
      callers.push(...(await Promise.all(clients.slice(first, first + GROUP).map(start))));
    this.callers.push(...callers);
    this.#note(`${callers.length} clients call${suffix && ", with a company's proxy set"}`);
    return callers;
  }

  async #checkBalance(callers: readonly RunningClient[]): Promise<void> {
    const check = async (caller: RunningClient): Promise<void> => {
      const own = [...this.#instances].filter(({ service }) => service === caller.client.calls);
      const problem = await caller.imbalance(own.map(({ container }) => container.name));
      if (problem === undefined) return;
      this.unbalanced.push(caller.client);
      this.shortfalls.push(`${caller.container.name}: ${problem}`);
    };
    await Promise.all(callers.map(check));
  }

  /**
   * Connects to each instance from another host, without an agent. In capture mode the connection must be refused. In
   * plain mode it must succeed, which shows that `bypassed` would detect calls that avoid the mesh.
   */
  async #callDirectly(listening: readonly RunningClient[]): Promise<void> {
    const strangers = [
      await this.#mesh.containers.create(`stranger-${this.#mode}-a`, 0),
      await this.#mesh.containers.create(`stranger-${this.#mode}-b`, 1),
    ] as const;
    const ports = [
      ...[...this.#instances].map(
        (one) => [one.container, APP_SERVICES[one.service].port] as const,
      ),
      ...listening.map(({ container }) => [container, 8080] as const),
    ];
    for (const [{ name, ip, host }, port] of ports) {
      const connect = ["bash", "-c", `: < /dev/tcp/${ip}/${port} && echo open`];
      const outcome = await runInContainer(strangers[host === 0 ? 1 : 0], connect);
      if (!outcome.includes(this.#mode === "capture" ? "Connection refused" : "open\n"))
        this.shortfalls.push(`a direct connection to ${name}:${port}: ${outcome.trim()}`);
    }
    if (this.#mode === "plain")
      for (const service of SERVICE_NAMES) await this.#bypass(strangers[0], service);
  }

  async #bypass(container: SimulatedContainer, service: AppServiceName): Promise<void> {
    const client = CLIENT_PROGRAMS.findLast(({ calls }) => calls === service) as AppClientProgram;
    // `timeout` forwards the stop signal to the program's children.
    const command = [...container.within(), "timeout", "1h", ...client.command];
    const program = this.#mesh.stage.spawnCommand(`${client.name}-without-agent`, command);
    const caller = new RunningClient(client, container, program);
    await caller.nextCall();
    await caller.stop();
    if (caller.bypassed !== caller.requests)
      this.shortfalls.push(`${client.name} without an agent was not counted as a bypass`);
  }

  #note(line: string): void {
    this.#mesh.stage.note(`${this.#mode}: ${line}`);
  }
}
