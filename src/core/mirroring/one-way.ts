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

/** Which entries are compared: all, or only those known to differ. */
export type Scope = "all" | "known";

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
  /** Until then a step for earlier news may still take effect, so a target that agrees now proves nothing. */
  readonly overtakenUntilMs?: number | undefined;
}

/**
 * Copies what a source lists to a target. News of the source count at once. All other differences are repaired when they
 * last: so two mirrors can do the same work, and what a former one left behind is found.
 */
export class OneWayMirror {
  readonly #patienceMs: number;
  readonly #freshUntilMs: number;
  #wanted = new Map<string, string | undefined>();
  readonly #differences = new Map<string, Difference>();

  /**
   * @param patienceMs 0 repairs every difference at once
   * @param freshUntilMs until then the source's list is too new to be out of date, and differences are repaired sooner
   */
  constructor(patienceMs = PATIENCE_MS, freshUntilMs = Number.NEGATIVE_INFINITY) {
    this.#patienceMs = patienceMs;
    this.#freshUntilMs = freshUntilMs;
  }

  /**
   * @param isGapless whether the source was followed without interruption: then what is missing has left it
   */
  list(wanted: Wanted, isGapless: boolean): void {
    for (const [name, text] of wanted)
      if (!this.#wanted.has(name) || this.#wanted.get(name) !== text) this.#news(name);
    for (const [name, former] of this.#wanted) {
      if (wanted.has(name)) continue;
      if (isGapless) this.#news(name, former);
      else this.#differences.delete(name);
    }
    this.#wanted = new Map(wanted);
  }

  /** News of one entry, from a source that does not list all at each change. @param text `undefined` when it has left */
  change(name: string, text: string | undefined): void {
    if (this.#wanted.get(name) === text) return;
    if (text === undefined) this.#wanted.delete(name);
    else this.#wanted.set(name, text);
    this.#news(name);
  }

  /** Whether the entry was not as wanted at the last `steps`. */
  differs(name: string): boolean {
    return this.#differences.has(name);
  }

  /** The target is within reach again: what had no effect is repeated at once. */
  retry(): void {
    for (const [name, { isTried }] of this.#differences)
      if (isTried) this.#differences.set(name, { dueMs: 0 });
  }

  /**
   * @param present the target's entries that come from this source, whichever mirror wrote them
   * @param limit of steps; the others follow in the next call, removals last
   * @param scope `known` looks for no new differences, and so takes no longer for a long list
   */
  steps(present: Listing, nowMs: number, limit: number, scope: Scope = "all"): Steps {
    for (const [name, { overtakenUntilMs = 0 }] of this.#differences)
      if (this.#wanted.get(name) === present.get(name) && overtakenUntilMs <= nowMs)
        this.#differences.delete(name);
    const names =
      scope === "all"
        ? new Set([...this.#wanted.keys(), ...present.keys()])
        : this.#differences.keys();
    const due = [...names].filter((name) => this.#isDue(name, present.get(name), nowMs));
    const writes = due.filter((name) => this.#wanted.get(name) !== undefined).slice(0, limit);
    const removals = due
      .filter((name) => this.#wanted.get(name) === undefined)
      .slice(0, limit - writes.length);
    for (const name of [...writes, ...removals])
      this.#differences.set(name, { dueMs: nowMs + RETRY_MS, isTried: true });
    return { writes, removals };
  }

  #news(name: string, former?: string): void {
    const earlier = this.#differences.get(name);
    const overtakenUntilMs = earlier?.isTried
      ? earlier.dueMs + this.#patienceMs
      : earlier?.overtakenUntilMs;
    this.#differences.set(name, { dueMs: 0, former, overtakenUntilMs });
  }

  #isDue(name: string, present: string | undefined, nowMs: number): boolean {
    if (this.#wanted.get(name) === present) return false;
    const known = this.#differences.get(name);
    // Another mirror has already written what follows the removed one.
    const isNewer = known?.former !== undefined && known.former !== present;
    if (known !== undefined && !isNewer) return known.dueMs <= nowMs;
    const waitMs = nowMs < this.#freshUntilMs ? RETRY_MS : this.#patienceMs;
    this.#differences.set(name, { dueMs: nowMs + waitMs });
    return waitMs === 0;
  }
}
