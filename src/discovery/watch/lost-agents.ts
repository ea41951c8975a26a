import type { ServiceKey } from "../../shared/core/names.ts";
import { agentRun } from "../core/drain-state/agent-run.ts";
import { LOST_AGENT_MS } from "../core/drain-state/drain-barrier.ts";
import type { WatchHello } from "../watch-service.ts";

/** An agent whose stream broke. It may still send requests based on its last known endpoints. */
export interface LostAgent {
  readonly hello: WatchHello;
  readonly lostAtMs: number;
  readonly services: ReadonlySet<ServiceKey>;
}

/** Data-plane agents whose streams broke less than `LOST_AGENT_MS` ago, the oldest first. */
export class LostAgents {
  /** Keyed by agent id and run id: see `agentRun`. */
  readonly #agents = new Map<string, LostAgent>();
  readonly #limit: number;

  /** @param limit the maximum number of agents; beyond it, the oldest is evicted */
  constructor(limit: number) {
    this.#limit = limit;
  }

  add(agent: LostAgent): void {
    const run = agentRun(agent.hello.agentId, agent.hello.runId);
    this.#agents.delete(run);
    this.#agents.set(run, agent);
    const [oldest] = this.#agents.keys();
    if (this.#agents.size > this.#limit && oldest !== undefined) this.#agents.delete(oldest);
  }

  /** Forgets a disconnected agent that came back and exited. Matches by run id, as agent ids may not be unique. */
  exited({ agentId, runId = "" }: WatchHello): void {
    // In a secured cluster, the server appends `@` and the caller's identity even to an empty run id.
    if (runId !== "" && !runId.startsWith("@")) this.#agents.delete(agentRun(agentId, runId));
  }

  list(nowMs: number): Iterable<LostAgent> {
    for (const [run, { lostAtMs }] of this.#agents) {
      if (nowMs - lostAtMs < LOST_AGENT_MS) break;
      this.#agents.delete(run);
    }
    return this.#agents.values();
  }
}
