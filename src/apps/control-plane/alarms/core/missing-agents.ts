/** An agent that is gone for this long will not come back. */
const FORGET_AFTER_MS = 3_600_000;

/** Of the agents that have left a replica, it remembers the latest. */
const MAX_DEPARTED = 10_000;

/** An agent as its replica sees it. */
export interface SeenAgent {
  readonly id: string;
  readonly peer: string;
  readonly isLost: boolean;
}

/** An agent whose stream broke, and that no replica has heard of since. */
export interface MissingAgent {
  readonly id: string;
  readonly peer: string;
  readonly sinceMs: number;
}

/** What a replica tells the others of agents. */
export interface AgentReport {
  /** Ids of those that it misses, and of those that others miss and it has. */
  readonly missing: readonly string[];
  readonly present: readonly string[];
  /** Those that others miss, and that it had until that long ago. */
  readonly departed: readonly { readonly id: string; readonly agoMs: number }[];
}

/**
 * Agents that vanished from this replica. Most of them are at another one, so replicas ask each other for those
 * that they miss, and answer for those that they have. One may also have come and gone while they could not ask.
 */
export class MissingAgents {
  readonly #missing = new Map<string, MissingAgent>();
  readonly #askedFor = new Set<string>();
  /** Lost here and heard at another replica. */
  readonly #elsewhere = new Set<string>();
  /** When each was last seen here, oldest first. */
  readonly #departedAtMs = new Map<string, number>();
  #present: ReadonlySet<string> = new Set();
  #lookedAtMs = 0;

  poll(agents: readonly SeenAgent[], nowMs: number): void {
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

  /** Another replica misses some agents, and has or had some that are missed elsewhere. */
  heard({ missing, present, departed }: AgentReport, nowMs: number): void {
    for (const id of missing) this.#askedFor.add(id);
    // The replica that had an agent last reports its loss.
    const later = departed.filter(
      ({ id, agoMs }) => nowMs - agoMs >= (this.#missing.get(id)?.sinceMs ?? nowMs),
    );
    for (const id of [...present, ...later.map((one) => one.id)])
      if (this.#missing.delete(id)) this.#elsewhere.add(id);
  }

  /** For the other replicas. It answers what they asked since the last call. */
  report(nowMs: number): AgentReport {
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
