import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { runProgramIn } from "../../support/programs/npm.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { brokersUnderTest, SOCKET_IO_PACKAGES } from "./brokers.ts";
import { databasesUnderTest } from "./databases.ts";
import {
  CERTIFICATE_SECONDS,
  type RunningScript,
  startEnvironment,
  type TestEnvironment,
  WAIT_TIMEOUT_MS,
} from "./site.ts";
import type { ClientScenario, ServerUnderTest } from "./subject.ts";

export const DEBIAN_PACKAGES = [
  "postgresql",
  "mariadb-server",
  "redis-server",
  "rabbitmq-server",
  "python3-pika",
  "python3-redis",
  "iproute2",
  "curl",
  "openssl",
];

/** How long connections are held open: three certificate lifetimes, plus the grace period after expiry. */
const HOLD_SECONDS = 3 * CERTIFICATE_SECONDS + 10;

/** Shell helpers: `ticks` repeats a line, and `same` counts equal lines, so a reconnecting client prints two counts. */
const FUNCTIONS = `ticks() { echo "$1"; for _ in $(seq 2 $COUNT); do sleep $GAP; echo "$1"; done; }
same() { uniq -c | awk '{ print $1 }'; }`;

interface Results {
  scenarios: number;
  differences: number;
  readonly problems: string[];
}

/** Runs each client script directly and through a strict mesh that follows docs/tasks/databases.md, and compares the output. */
export function runTransparencyChecks(
  { only }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  if (process.getuid?.() !== 0 || spawnSync("dpkg", ["--status", ...DEBIAN_PACKAGES]).status !== 0)
    throw new Error(
      `this run needs root, and: apt-get install --no-install-recommends ${DEBIAN_PACKAGES.join(" ")}`,
    );
  const all = [...databasesUnderTest(), ...brokersUnderTest()];
  const subjects = all.filter(({ service }) => only?.split(",").includes(service) ?? true);
  if (subjects.length === 0)
    throw new Error(`--only takes: ${all.map(({ service }) => service).join(", ")}`);
  return Stage.run(say, async (stage) => {
    await runProgramIn(stage.directory, "npm", [
      "install",
      "--prefix",
      ".",
      "--no-audit",
      "--no-fund",
      ...SOCKET_IO_PACKAGES,
    ]);
    const site = await startEnvironment(stage);
    const upstreams = subjects.flatMap(({ client }) => client.match(/--upstream \S+/g) ?? []);
    await site.agent("web", "web", `WEIR_JOIN=$TOKEN weir agent ${upstreams.join(" ")}`);
    const results: Results = { scenarios: 0, differences: 0, problems: [] };
    const trials = subjects.map((subject) => new Trial(subject, site, stage, results));
    const holds: Promise<unknown>[] = [];
    for (const trial of trials) {
      await trial.startLate();
      holds.push(trial.hold());
      await trial.use();
    }
    await Promise.all(holds);
    for (const trial of trials.toReversed()) await trial.restart();
    const { scenarios, differences, problems } = results;
    return buildRunOutcome(
      "transparent",
      { programs: subjects.length, scenarios, differences },
      problems,
    );
  });
}

/** Runs the scenarios of one server directly and through the mesh, and compares the outputs. */
class Trial {
  readonly #subject: ServerUnderTest;
  readonly #site: TestEnvironment;
  readonly #stage: Stage;
  readonly #results: Results;
  #servers: RunningScript[] = [];

  constructor(subject: ServerUnderTest, site: TestEnvironment, stage: Stage, results: Results) {
    this.#subject = subject;
    this.#site = site;
    this.#stage = stage;
    this.#results = results;
    stage.onClose(() => this.#stopServers());
  }

  async startLate(): Promise<void> {
    const { service, install, agents, initialise } = this.#subject;
    const down: ClientScenario = ["is_up", /Connection refused|xhr poll error/];
    await this.#compare("before its machine is up", down);
    await this.#site.run(`install-${service}`, install);
    for (const [i, command] of agents.entries())
      await this.#site.agent(`${service}-${i + 1}`, service, command);
    await this.#compare("before the server is up", down);
    await this.#startServers("a late start", initialise);
  }

  async use(): Promise<void> {
    for (const [name, scenario] of Object.entries(this.#subject.scenarios))
      await this.#compare(name, scenario);
  }

  hold(): Promise<unknown> {
    const holding = (name: string, count: number, gap: number) =>
      this.#compare(name, [
        `export COUNT=${count} GAP=${gap}\n${this.#subject.hold}`,
        new RegExp(`^${count}\nexit 0$`),
      ]);
    return Promise.all([
      holding("an idle connection", 2, HOLD_SECONDS),
      holding("a busy connection", HOLD_SECONDS + 1, 1),
    ]);
  }

  async restart(): Promise<void> {
    await this.#compare("the server stops", this.#subject.interrupted, async (clients) => {
      await waitUntil(
        "both clients are connected",
        () => clients.every((one) => one.output().includes("connected")),
        { timeoutMs: WAIT_TIMEOUT_MS },
      );
      // A client may print `connected` just before it sends its blocking query.
      await sleep(1_000);
      await this.#stopServers();
    });
    // In the mesh, the port closes only after the health check fails. See "Wait for a database" in the recipes.
    await this.#compare("the port closes", [
      "while is_up >/dev/null 2>&1; do sleep 0.3; done; sleep 2; is_up",
      /Connection refused|xhr poll error/,
    ]);
    await this.#startServers("a restart");
    await this.#stopServers();
  }

  /** Starts the servers, and checks that a single query succeeds as soon as the readiness check passes. */
  async #startServers(name: string, initialise = ""): Promise<void> {
    const { service, servers, prelude, query } = this.#subject;
    this.#servers = servers.map((command, i) =>
      this.#site.start(`${service}-server-${i + 1}`, `exec ${command}`),
    );
    const attempt = (script: string) =>
      sleep(500).then(() => this.#site.run(`wait-${service}`, script));
    await waitUntil(`${service} is initialised`, () => attempt(initialise).then(() => true), {
      timeoutMs: WAIT_TIMEOUT_MS,
    });
    await waitUntil(
      `${service} answers`,
      async () => (await attempt(`${prelude}\n${query}`)) === "42",
      { timeoutMs: WAIT_TIMEOUT_MS },
    );
    await this.#compare(name, [
      `until is_up >/dev/null 2>&1; do sleep 0.2; done\n${query}`,
      /^42\nexit 0$/,
    ]);
  }

  async #stopServers(): Promise<void> {
    for (const server of this.#servers.splice(0).reverse()) {
      server.signal(this.#subject.stopSignal ?? "SIGTERM");
      await server.exited;
    }
  }

  async #compare(
    name: string,
    [script, expected]: ClientScenario,
    meanwhile?: (clients: RunningScript[]) => Promise<void>,
  ): Promise<void> {
    const { service, prelude, isUp } = this.#subject;
    const text = [FUNCTIONS, prelude, `is_up() {\n${isUp}\n}`, script].join("\n");
    const clients = (["direct", "mesh"] as const).map((way) =>
      this.#site.start(`${service}-${way}`, text, way),
    );
    await meanwhile?.(clients);
    const [direct = "", mesh] = await Promise.all(clients.map(seenBy));
    const { problems } = this.#results;
    this.#results.scenarios++;
    if (direct !== mesh) this.#results.differences++;
    const isRight = direct === mesh && expected.test(direct);
    const line = `${service}, ${name}: ${isRight ? "the same" : `expected ${expected}, got ${JSON.stringify({ direct, mesh })}`}`;
    if (!isRight) problems.push(line);
    this.#stage.note(line);
  }
}

/** Returns a client's output and exit code. Masks IP addresses, which differ between direct and mesh runs. */
async function seenBy(client: RunningScript): Promise<string> {
  const exit = await Promise.race([
    client.exited,
    sleep(WAIT_TIMEOUT_MS, "none: it hangs", { ref: false }),
  ]);
  return `${client.output().replaceAll(/\((\d+\.){3}\d+\)/g, "(ADDRESS)")}\nexit ${exit}`;
}
