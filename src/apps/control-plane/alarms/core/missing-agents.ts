/** An agent that has been missing for this long is assumed not to return. */
const FORGET_AFTER_MS = 3_600_000;

/** The maximum number of departed agents to remember. The oldest are dropped first. */
const MAX_DEPARTED = 10_000;

export interface AgentConnectionState {
  readonly id: string;
  readonly peer: string;
  readonly isLost: boolean;
}

/** An agent whose stream broke, and that has not reconnected to any replica. */
export interface MissingAgent {
  readonly id: string;
  readonly peer: string;
  readonly sinceMs: number;
}

/** The agent information that replicas exchange to find missing agents. */
export interface MissingAgentsReport {
  /**
   * `missing`: agents that the reporting replica lost. `present`: agents that its peers lost, but that are connected to
   * the reporting replica.
   */
  readonly missing: readonly string[];
  readonly present: readonly string[];
  /** The agents that peers lost, and that were last connected to the reporting replica `agoMs` ago. */
  readonly departed: readonly { readonly id: string; readonly agoMs: number }[];
}

/**
 * Tracks agents that disconnected from this replica. Most have moved to another replica, so replicas query each other
 * about lost agents. Replies also list departed agents, because an agent may have connected and left during a
 * partition.
 */
export class MissingAgentTracker {
  readonly #missing = new Map<string, MissingAgent>();
  readonly #askedFor = new Set<string>();
  /** The ids of agents that disconnected from this replica, and that another replica has seen since. */
  readonly #elsewhere = new Set<string>();
  /** When each departed agent was last seen at this replica, oldest first. */
  readonly #departedAtMs = new Map<string, number>();
  #present: ReadonlySet<string> = new Set();
  #lookedAtMs = 0;

  poll(agents: readonly AgentConnectionState[], nowMs: number): void {
    this.#notePresent(new Set(agents.filter(({ isLost }) => !isLost).map(({ id }) => id)), nowMs);
    const lost = agents.filter(({ isLost }) => isLost);
    const lostIds = new Set(lost.map(({ id }) => id));
    for (const id of this.#elsewhere) if (!lostIds.has(id)) this.#elsewhere.delete(id);
    for (const { id, peer } of lost) {
      if (this.#missing.has(id) || this.#elsewhere.has(id)) continue;
      this.#missing.set(id, { id, peer, sinceMs: nowMs });
    }
    for (const [id, { sinceMs }] of this.#missing) {
      if (this.#present.has(id) || nowMs - sinceMs > FORGET_AFTER_MS) this.#missing.delete(id);
    }
  }

  list(): MissingAgent[] {
    return [...this.#missing.values()];
  }

  /** Applies a peer's report: records its queries, and removes the agents that the peer has seen more recently. */
  applyPeerReport({ missing, present, departed }: MissingAgentsReport, nowMs: number): void {
    for (const id of missing) this.#askedFor.add(id);
    // If the agent was last connected to the peer, the peer is responsible for reporting the agent as missing.
    const later = departed.filter(
      ({ id, agoMs }) => nowMs - agoMs >= (this.#missing.get(id)?.sinceMs ?? nowMs),
    );
    for (const id of [...present, ...later.map((one) => one.id)])
      if (this.#missing.delete(id)) this.#elsewhere.add(id);
  }

  /** Builds the report for the peers. The report answers the peers' queries since the last call. */
  report(nowMs: number): MissingAgentsReport {
    const asked = [...this.#askedFor];
    this.#askedFor.clear();
    return {
      missing: [...this.#missing.keys()],
      present: asked.filter((id) => this.#present.has(id)),
      departed: asked.flatMap((id) => {
        const atMs = this.#departedAtMs.get(id);
        return atMs === undefined ? [] : { id, agoMs: nowMs - atMs };
      }),
    };
  }

  #notePresent(present: ReadonlySet<string>, nowMs: number): void {
    const departed = this.#departedAtMs;
    for (const id of present) departed.delete(id);
    for (const id of this.#present) if (!present.has(id)) departed.set(id, this.#lookedAtMs);
    for (const [id, atMs] of departed) {
      if (departed.size <= MAX_DEPARTED && nowMs - atMs <= FORGET_AFTER_MS) break;
      departed.delete(id);
    }
    [this.#present, this.#lookedAtMs] = [present, nowMs];
  }
}
