import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Program, Stage } from "./stage.ts";

export interface AgentProcess {
  readonly id: string;
  /** The proxy's URL: `http://127.0.0.1:PORT`. */
  readonly origin: string;
  /** The base URL of `/ready` and `/metrics`. */
  readonly adminOrigin: string;
  readonly program: () => Program;
  /** Restarts the agent with the same config and waits for `/ready`. The previous process must have exited. */
  restart(): Promise<void>;
}

export interface AgentOptions {
  readonly id: string;
  /** `HOST:PORT` of the control plane. */
  readonly controlPlane: string;
  /** Additional settings for the agent's config file. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** The host on which the agent listens. Default: loopback. */
  readonly host?: string;
  /** A wrapper command, for example to run the agent in a network namespace. */
  readonly within?: readonly string[];
}

/** Starts one agent and waits for its `/ready`. */
export async function startAgent(stage: Stage, options: AgentOptions): Promise<AgentProcess> {
  const { host = "127.0.0.1" } = options;
  const listen = `${host}:${await freePort()}`;
  const admin = `${host}:${await freePort()}`;
  const configPath = join(stage.directory, `${options.id}.yaml`);
  const config = {
    id: options.id,
    controlPlane: [options.controlPlane],
    listen,
    admin,
    stateDir: join(stage.directory, options.id),
    insecure: options.host !== undefined,
    ...options.config,
  };
  await writeFile(configPath, JSON.stringify(config, undefined, 2));
  let program: Program;
  const start = async (): Promise<void> => {
    program = stage.weir(options.id, ["agent", "--config", configPath], options.within);
    await waitUntil(`agent ${options.id} is ready`, async () => {
      return (await fetch(`http://${admin}/ready`)).ok;
    });
  };
  await start();
  const agent = { id: options.id, origin: `http://${listen}`, adminOrigin: `http://${admin}` };
  return { ...agent, program: () => program, restart: start };
}

/** One sample of a Prometheus page. */
export interface MetricSample {
  readonly name: string;
  readonly labels: string;
  readonly value: number;
}

export async function fetchMetrics(agent: AgentProcess): Promise<MetricSample[]> {
  const text = await (await fetch(`${agent.adminOrigin}/metrics`)).text();
  const samples: MetricSample[] = [];
  for (const line of text.split("\n")) {
    const match = /^([a-z_][a-z0-9_]*)(\{.*\})? ([^ ]+)$/.exec(line);
    if (match !== null)
      samples.push({ name: match[1] ?? "", labels: match[2] ?? "", value: Number(match[3]) });
  }
  return samples;
}

/** The total number of retries across the agents. */
export async function fetchRetryCount(agents: readonly AgentProcess[]): Promise<number> {
  const pages = await Promise.all(agents.map(fetchMetrics));
  const counters = pages.flat().filter((sample) => sample.name === "weir_agent_retries_total");
  return counters.reduce((sum, sample) => sum + sample.value, 0);
}
