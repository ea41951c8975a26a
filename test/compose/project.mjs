/** Runs docker-compose.yml under a unique project name, injects faults, and queries its containers. */
import { spawn, spawnSync } from "node:child_process";
import { root } from "../../scripts/run-step.mjs";
import {
  ENDPOINTS_SCRIPT,
  LIST_INSTANCES_SCRIPT,
  LOAD_SCRIPT,
  NATS_PROBLEMS_SCRIPT,
  PRIVILEGES_SCRIPT,
  REQUEST_SCRIPT,
} from "./asks.mjs";

/** Includes the time to pull four images and install packages. */
const UP_TIMEOUT_S = 300;

const PROFILES = ["--profile", "secure", "--profile", "regions"];

export const COMPOSE_SERVICES = ["hello", "files", "echo"];
export const REPLICA_CONTAINERS = ["server-1", "server-2", "server-3"];
export const AGENT_CONTAINERS = ["agent-1", "agent-2"];
export const NATS_CONTAINERS = ["nats-1", "nats-2", "nats-3"];

/** This machine has no usable container engine; the message names what is missing. */
export class NoContainerEngineError extends Error {}

const ENGINES = [
  { name: "Docker", command: "docker", compose: ["docker", "compose"] },
  { name: "Docker", command: "docker", compose: ["docker-compose"] },
  { name: "Podman", command: "podman", compose: ["podman", "compose"] },
];

/** Finds the first running engine with compose. @throws NoContainerEngineError */
export function composeEngine() {
  const engine = ENGINES.find(
    ({ command, compose }) =>
      commandSucceeds([command, "info"]) && commandSucceeds([...compose, "version"]),
  );
  if (engine !== undefined) return engine;
  const missing = ENGINES.map(({ command, compose }) => {
    const what = commandSucceeds([command, "info"]) ? [...compose, "version"] : [command, "info"];
    return `\`${what.join(" ")}\` fails`;
  });
  throw new NoContainerEngineError(
    `needs a container engine with compose, and ${[...new Set(missing)].join(", ")}. Install Docker ` +
      "with its compose plugin, or Podman with podman-compose, start it, and try again.",
  );
}

function commandSucceeds([command, ...args]) {
  // `docker info` exits 0 even without a running engine, and prints an error instead.
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: "utf8" });
  return status === 0 && !/^ERROR:|Cannot connect/m.test(`${stdout}${stderr}`);
}

export class ComposeProject {
  name = `weir-compose-test-${process.pid}`;
  #engine;
  #environment = {
    ...process.env,
    // Empty values let the engine choose free ports.
    ...Object.fromEntries(
      ["WEIR_API_PORT", "WEIR_SERVER_ADMIN_PORT", "WEIR_PROXY_PORT", "WEIR_AGENT_ADMIN_PORT"]
        .flatMap((name) => [name, `${name}_2`, `${name}_3`, `${name}_4`])
        .map((name) => [name, ""]),
    ),
  };

  constructor(engine) {
    this.#engine = engine;
  }

  get engineName() {
    return this.#engine.name;
  }

  /** @param services the services to start, with their dependencies. Default: all services without a profile. */
  up(...services) {
    const wait = ["--wait", "--wait-timeout", String(UP_TIMEOUT_S)];
    const profile = services.length === 0 ? [] : PROFILES;
    return this.compose(...profile, "up", "--build", ...wait, ...services);
  }

  down() {
    return this.compose(...PROFILES, "down", "--volumes", "--timeout", "10").catch(() => undefined);
  }

  lastLogs() {
    return this.compose(...PROFILES, "logs", "--no-color", "--tail", "15").catch(() => "");
  }

  /** @returns standard output. @throws Error with both streams when it fails. */
  compose(...args) {
    return this.#compose(args).ended;
  }

  kill(...services) {
    return this.compose("kill", "-s", "SIGKILL", ...services);
  }

  start(...services) {
    return this.compose("start", ...services);
  }

  pause(...services) {
    return this.compose("pause", ...services);
  }

  unpause(...services) {
    return this.compose("unpause", ...services);
  }

  async disconnect(service) {
    const container = await this.#containerOf(service);
    await this.#engineDo("network", "disconnect", `${this.name}_default`, container);
  }

  /** Reconnects a container with its service name, which the engine sets only when it creates the container. */
  async connect(service) {
    const container = await this.#containerOf(service);
    const network = `${this.name}_default`;
    await this.#engineDo("network", "connect", "--alias", service, network, container);
  }

  /** Runs the `weir` CLI in a replica's container, with `input` as its standard input. */
  weir(replica, args, input = "") {
    const { child, ended } = this.#compose(["exec", "-T", replica, "weir", ...args]);
    child.stdin.end(input);
    return ended;
  }

  async request(agent, service) {
    return JSON.parse(await this.#node(agent, REQUEST_SCRIPT, service));
  }

  /** Sends GETs through `agent` until `stop` is called. Resolves after the first response. */
  async load(agent) {
    const { child, ended } = this.#compose(this.#nodeArgs(agent, LOAD_SCRIPT, ...COMPOSE_SERVICES));
    await Promise.race([new Promise((resolve) => child.stdout.once("data", resolve)), ended]);
    return {
      stop: async () => {
        child.stdin.end();
        return JSON.parse((await ended).trim().split("\n").at(-1));
      },
    };
  }

  /** @returns `""` when every NATS server has a leader and up-to-date streams. */
  async natsProblems() {
    return (
      await this.#node(REPLICA_CONTAINERS[0], NATS_PROBLEMS_SCRIPT, ...NATS_CONTAINERS)
    ).trim();
  }

  async rightsOf(service) {
    return JSON.parse(await this.#node(service, PRIVILEGES_SCRIPT));
  }

  /** The records of a replica, one line for each instance. */
  async recordsAt(replica) {
    return JSON.parse(await this.#node(replica, LIST_INSTANCES_SCRIPT, ...COMPOSE_SERVICES));
  }

  /** Returns the cluster membership that a replica reports. */
  async membersAt(replica) {
    return JSON.parse(await this.weir(replica, ["members", "-o", "json"]));
  }

  /** Returns an agent's state: `picked` has a line per endpoint in use, and `policies` has each service's policy. */
  async viewOf(agent) {
    return JSON.parse(await this.#node(agent, ENDPOINTS_SCRIPT));
  }

  async exitCodeOf(service) {
    const text = await this.compose("ps", "--all", "--format", "json", service);
    const rows = text.trim().startsWith("[") ? JSON.parse(text) : [JSON.parse(text.trim())];
    return rows[0].ExitCode;
  }

  async #containerOf(service) {
    return (await this.compose("ps", "--all", "--quiet", service)).trim();
  }

  #node(service, script, ...args) {
    const { child, ended } = this.#compose(this.#nodeArgs(service, script, ...args));
    child.stdin.end();
    return ended;
  }

  #nodeArgs(service, script, ...args) {
    return ["exec", "-T", service, "node", "-e", script, "--", ...args];
  }

  #engineDo(...args) {
    const started = this.#run([this.#engine.command, ...args]);
    started.child.stdin.end();
    return started.ended;
  }

  #compose(args) {
    const started = this.#run([...this.#engine.compose, "--project-name", this.name, ...args]);
    if (args[0] !== "exec") started.child.stdin.end();
    return started;
  }

  #run([command, ...args]) {
    const child = spawn(command, args, {
      cwd: root,
      env: this.#environment,
      stdio: ["pipe", "pipe", "pipe"],
    });
    const ended = new Promise((resolve, reject) => {
      let stdout = "";
      let stderr = "";
      child.stdout.setEncoding("utf8").on("data", (text) => {
        stdout += text;
      });
      child.stderr.setEncoding("utf8").on("data", (text) => {
        stderr += text;
      });
      // A process that ends early does not read its input.
      child.stdin.on("error", () => undefined);
      child.on("error", reject);
      child.on("close", (code) => {
        const said = `${stdout}${stderr}`.trim().split("\n").slice(-40).join("\n");
        const what = args.filter((arg) => arg.length < 40).join(" ");
        if (code === 0) resolve(stdout);
        else reject(new Error(`"${command} ${what}" exited with ${code}:\n${said}`));
      });
    });
    // The caller awaits the promise later; an earlier failure must not count as unhandled.
    ended.catch(() => undefined);
    return { child, ended };
  }
}
