/**
 * How long a difference that the source's news do not explain is left alone. Another mirror may know better: one that lost
 * its connection notices it within 25 s. And instances that a restarted registry has forgotten get time to return.
 */
const PATIENCE_MS = 30_000;

/** After a write that failed, that the target has not shown yet, or that met one of another mirror. */
const RETRY_MS = 2_000;

/** Entries by name; two are equal when their texts are. */
export type Listing = ReadonlyMap<string, string>;

/** The target's entries as a source wants them; `undefined` for what it knows and does not want there. */
export type Wanted = ReadonlyMap<string, string | undefined>;

/** What to do at the target now. */
export interface Steps {
  readonly writes: readonly string[];
  readonly removals: readonly string[];
}

interface Difference {
  /** Monotonic milliseconds. */
  readonly dueMs: number;
  /** What the source listed before it removed the entry. */
  readonly former?: string | undefined;
  /** Acted upon without an effect yet. */
  readonly isTried?: boolean;
}

/**
 * Copies what a source lists to a target. News of the source count at once. All other differences are repaired when they
 * last: so two mirrors can do the same work, and what a former one left behind is found.
 */
export class OneWayMirror {
  readonly #patienceMs: number;
  #wanted: Wanted = new Map();
  readonly #differences = new Map<string, Difference>();

  /** @param patienceMs 0 repairs every difference at once */
  constructor(patienceMs = PATIENCE_MS) {
    this.#patienceMs = patienceMs;
  }

  /**
   * @param isGapless whether the source was followed without interruption: then what is missing has left it
   */
  list(wanted: Wanted, isGapless: boolean): void {
    for (const [name, text] of wanted)
      if (!this.#wanted.has(name) || this.#wanted.get(name) !== text)
        this.#differences.set(name, { dueMs: 0 });
    for (const [name, former] of this.#wanted) {
      if (wanted.has(name)) continue;
      if (isGapless) this.#differences.set(name, { dueMs: 0, former });
      else this.#differences.delete(name);
    }
    this.#wanted = wanted;
  }

  /** The target is within reach again: what had no effect is repeated at once. */
  retry(): void {
    for (const [name, { isTried }] of this.#differences)
      if (isTried) this.#differences.set(name, { dueMs: 0 });
  }

  /**
   * @param present the target's entries that come from this source, whichever mirror wrote them
   * @param limit of steps; the others follow in the next call
   */
  steps(present: Listing, nowMs: number, limit: number): Steps {
    const names = new Set([...this.#wanted.keys(), ...present.keys()]);
    for (const name of this.#differences.keys())
      if (this.#wanted.get(name) === present.get(name)) this.#differences.delete(name);
    const due = [...names]
      .filter((name) => this.#isDue(name, present.get(name), nowMs))
      .slice(0, limit);
    for (const name of due) this.#differences.set(name, { dueMs: nowMs + RETRY_MS, isTried: true });
    return {
      writes: due.filter((name) => this.#wanted.get(name) !== undefined),
      removals: due.filter((name) => this.#wanted.get(name) === undefined),
    };
  }

  #isDue(name: string, present: string | undefined, nowMs: number): boolean {
    if (this.#wanted.get(name) === present) return false;
    const known = this.#differences.get(name);
    // Another mirror has already written what follows the removed one.
    const isNewer = known?.former !== undefined && known.former !== present;
    if (known !== undefined && !isNewer) return known.dueMs <= nowMs;
    this.#differences.set(name, { dueMs: nowMs + this.#patienceMs });
    return this.#patienceMs === 0;
  }
}
