import { type AgentProcess, fetchMetrics } from "../harness/agents.ts";
import { startPeriodicTask } from "../harness/periodic-task.ts";
import type { Stage } from "../harness/stage.ts";

/** The metrics polling interval, which limits the precision of pick times. */
const SAMPLE_MS = 100;

/** The agents' metric for attempts per endpoint. It includes retries, but not health probes. */
const COUNTER = "weir_agent_endpoint_attempts_total";

/** Polls the agents' metrics to find when each endpoint was last sent a request. */
export class EndpointPickTracker {
  readonly #agents: readonly AgentProcess[];
  /** The counter's value and the time of its last increase, keyed by agent and labels. */
  readonly #counts = new Map<string, { endpoint: string; value: number; grewAtMs: number }>();

  constructor(stage: Stage, agents: readonly AgentProcess[]) {
    this.#agents = agents;
    stage.onClose(startPeriodicTask(SAMPLE_MS, () => this.#sample()));
  }

  /** The wall time at which the endpoint was last seen to be picked, or `undefined` if never. */
  lastPickMs(endpoint: string): number | undefined {
    let lastMs: number | undefined;
    for (const count of this.#counts.values()) {
      if (count.endpoint === endpoint) lastMs = Math.max(lastMs ?? 0, count.grewAtMs);
    }
    return lastMs;
  }

  async #sample(): Promise<void> {
    const sampledAtMs = Date.now();
    for (const agent of this.#agents) {
      for (const { name, labels, value } of await fetchMetrics(agent)) {
        if (name === COUNTER) this.#count(`${agent.id} ${labels}`, labels, value, sampledAtMs);
      }
    }
  }

  #count(key: string, labels: string, value: number, sampledAtMs: number): void {
    const known = this.#counts.get(key);
    if (known === undefined) {
      const endpoint = /endpoint="([^"]*)"/.exec(labels)?.[1] ?? "";
      this.#counts.set(key, { endpoint, value, grewAtMs: sampledAtMs });
    } else if (value > known.value) {
      known.value = value;
      known.grewAtMs = sampledAtMs;
    }
  }
}
