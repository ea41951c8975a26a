import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import type { Stage } from "../harness/stage.ts";
import { get, load } from "./probes.ts";

/** Includes the time to pull four images and install packages. */
const UP_TIMEOUT_S = 300;

export const PROFILES = ["--profile", "secure", "--profile", "regions"];
export const SERVICES = ["hello", "files", "echo"];
export const REPLICAS = ["server-1", "server-2", "server-3"] as const;
export const AGENTS = ["agent-1", "agent-2"];
export const NATS_SERVERS = ["nats-1", "nats-2", "nats-3"];

const NAME = `weir-compose-test-${process.pid}`;

/** Each engine's own command, followed by its command for Compose. */
const ENGINES = [
  ["docker", "docker", "compose"],
  ["docker", "docker-compose"],
  ["podman", "podman", "compose"],
] as const;

/** Empty values let the engine choose free ports. */
const FREE_PORTS = Object.fromEntries(
  ["API", "SERVER_ADMIN", "PROXY", "AGENT_ADMIN"].flatMap((name) =>
    ["", "_2", "_3", "_4"].map((suffix) => [`WEIR_${name}_PORT${suffix}`, ""]),
  ),
);

type LoadReport = Awaited<ReturnType<typeof load>>;

/** Runs docker-compose.yml under a unique project name, and queries its containers. */
export class ComposeProject {
  readonly #stage: Stage;
  readonly #engine: string;
  readonly #compose: readonly string[];

  private constructor(stage: Stage, engine: string, compose: readonly string[]) {
    this.#stage = stage;
    this.#engine = engine;
    this.#compose = [...compose, "-f", repositoryFile("docker-compose.yml"), "-p", NAME];
  }

  /** Uses the first running engine that has Compose. @throws Error that names what is missing */
  static async open(stage: Stage): Promise<ComposeProject> {
    const missing = new Set<string>();
    for (const [engine, program, ...args] of ENGINES) {
      // `docker info` can exit with 0 although no engine runs, so the probe lists containers.
      const probes = [runCommand(engine, ["ps"]), runCommand(program, [...args, "version"])];
      const failed = (await Promise.allSettled(probes)).find((one) => one.status === "rejected");
      if (!failed) return new ComposeProject(stage, engine, [program, ...args]);
      missing.add(`\`${failed.reason.message.replace(/ ended with.*/s, "")}\` fails`);
    }
    throw new Error(
      `this run needs a container engine with Compose, and ${[...missing].join(", ")}. Install Docker ` +
        "with its Compose plugin, or Podman with podman-compose, start it, and try again.",
    );
  }

  /** @returns the standard output @throws Error if the command fails */
  compose(...args: string[]): Promise<string> {
    return this.#run(args);
  }

  /** @param services the services to start, with their dependencies. Default: all services without a profile. */
  up(...services: string[]): Promise<string> {
    const wait = ["--wait", "--wait-timeout", String(UP_TIMEOUT_S)];
    const profiles = services.length === 0 ? [] : PROFILES;
    return this.compose(...profiles, "up", "--build", ...wait, ...services);
  }

  kill(service: string): Promise<string> {
    return this.compose("kill", "-s", "SIGKILL", service);
  }

  async network(action: "connect" | "disconnect", service: string): Promise<string> {
    const container = (await this.compose("ps", "--all", "--quiet", service)).trim();
    // The engine gives a container its service's name only when it creates the container.
    const alias = action === "connect" ? ["--alias", service] : [];
    return runCommand(this.#engine, ["network", action, ...alias, `${NAME}_default`, container]);
  }

  /** Runs `weir` in a replica's container. @param words the arguments, separated by spaces */
  weir(replica: string, words: string, input = ""): Promise<string> {
    return this.#run(["exec", "-T", replica, "weir", ...words.split(" ")], input);
  }

  /** Calls a function of probes.ts inside a container. */
  async probe<Args extends unknown[], Result>(
    service: string,
    probe: (...args: Args) => Promise<Result>,
    ...args: Args
  ): Promise<Result> {
    return JSON.parse(await this.#run(nodeCommand(service, "", probe, args)));
  }

  /** Sends one GET through an agent. */
  async request(agent: string, service: string) {
    const headers = { host: `${service}.weir` };
    const [answer] = await this.probe(agent, get, ["http://127.0.0.1:15001"], headers);
    return { status: answer?.status, body: answer?.body ?? "" };
  }

  /** Sends GETs through the agents. Resolves after their first responses, with a function that stops the load. */
  async load(agents: readonly string[]): Promise<() => Promise<LoadReport>> {
    const sources = `${readFileSync(repositoryFile("test/support/load/load-loop.ts"))}\n${get}`;
    const loads = agents.map((agent) => {
      const command = [...this.#compose, ...nodeCommand(agent, sources, load, [SERVICES])];
      const { stdin, stdout } = this.#stage.spawnCommand(`load-${agent}`, command).child;
      if (stdin === null || stdout === null) throw new Error("the load has no pipes");
      return { stdin, lines: createInterface(stdout)[Symbol.asyncIterator]() };
    });
    await Promise.all(loads.map(({ lines }) => lines.next()));
    return async () => {
      for (const { stdin } of loads) stdin.end();
      const lines = await Promise.all(loads.map(({ lines }) => lines.next()));
      if (lines.some(({ done }) => done)) throw new Error("a load ended without its report");
      const reports = lines.map(({ value }): LoadReport => JSON.parse(`${value}`));
      return {
        requests: reports.reduce((sum, { requests }) => sum + requests, 0),
        failures: reports.flatMap(({ failures }) => failures),
        slowestMs: Math.max(...reports.map(({ slowestMs }) => slowestMs)),
      };
    };
  }

  #run(args: readonly string[], input = ""): Promise<string> {
    const [program = "", ...words] = [...this.#compose, ...args];
    return runCommand(program, words, { input, env: { ...process.env, ...FREE_PORTS } });
  }
}

function nodeCommand(service: string, sources: string, probe: unknown, args: unknown): string[] {
  const call = `console.log(JSON.stringify(await (${probe})(...${JSON.stringify(args)})))`;
  return [
    "exec",
    "-T",
    service,
    "node",
    "--input-type=module-typescript",
    "-e",
    `${sources}\n${call}`,
  ];
}

export function describeLoad({ requests, failures, slowestMs }: LoadReport): string {
  const first = failures.length === 0 ? "" : `, first ${failures[0]}`;
  return `${requests} GETs, ${failures.length} failed${first}, slowest ${slowestMs} ms`;
}
