/** An agent that is gone for this long will not come back. */
const FORGET_AFTER_MS = 3_600_000;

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

/**
 * Agents that vanished from this replica. Most of them are at another one, so replicas ask each other for those
 * that they miss, and answer for those that they have.
 */
export class MissingAgents {
  readonly #missing = new Map<string, MissingAgent>();
  readonly #askedFor = new Set<string>();
  /** Lost here and heard at another replica. */
  readonly #elsewhere = new Set<string>();
  #present: ReadonlySet<string> = new Set();

  look(agents: readonly SeenAgent[], nowMs: number): void {
    this.#present = new Set(agents.filter(({ isLost }) => !isLost).map(({ id }) => id));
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

  /** Another replica misses these, and has those that are missed elsewhere. */
  heard(missing: readonly string[], present: readonly string[]): void {
    for (const id of missing) this.#askedFor.add(id);
    for (const id of present) if (this.#missing.delete(id)) this.#elsewhere.add(id);
  }

  /** Agents of this replica that others asked for since the last call. */
  answer(): string[] {
    const found = [...this.#askedFor].filter((id) => this.#present.has(id));
    this.#askedFor.clear();
    return found;
  }
}
