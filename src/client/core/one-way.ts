/**
 * The delay before repairing a difference that no source change caused. Another mirror may be more current, and a
 * mirror needs up to 25 s to notice that it is disconnected. Instances also get time to register again with a restarted
 * registry.
 */
const PATIENCE_MS = 30_000;

/** The delay before retrying a write that failed, is not yet visible in the target, or conflicted with another mirror. */
const RETRY_MS = 2_000;

/** Serialized entries by name. Entries are compared by their text. */
export type EntriesByName = ReadonlyMap<string, string>;

/** The desired entries of the target, by name. `undefined` marks an entry that the source explicitly excludes. */
export type DesiredEntries = ReadonlyMap<string, string | undefined>;

/** Which entries are compared: all, or only those known to differ. */
export type ComparisonScope = "all" | "known";

export interface MirrorSteps {
  readonly writes: readonly string[];
  readonly removals: readonly string[];
}

interface Difference {
  /** When to repair the difference, in monotonic milliseconds. */
  readonly dueMs: number;
  /** The value that the entry had before it was removed from the source. */
  readonly former?: string | undefined;
  /** Whether a repair was attempted and has not taken effect yet. */
  readonly isTried?: boolean;
  /** Until this time, the entry is still checked, because an outdated write or removal may yet take effect. */
  readonly overtakenUntilMs?: number | undefined;
}

/**
 * Copies a source's entries to a target. Source changes apply immediately. Other differences are repaired only if they
 * persist, so two mirrors can run side by side, and leftovers of an earlier mirror are cleaned up.
 */
export class OneWayMirror {
  readonly #patienceMs: number;
  readonly #freshUntilMs: number;
  #wanted = new Map<string, string | undefined>();
  readonly #differences = new Map<string, Difference>();

  /**
   * @param patienceMs the delay before repairing a difference that no source change caused; 0 for no delay
   * @param freshUntilMs the time until which the source's list is known to be current, so that repairs happen sooner
   */
  constructor(patienceMs = PATIENCE_MS, freshUntilMs = Number.NEGATIVE_INFINITY) {
    this.#patienceMs = patienceMs;
    this.#freshUntilMs = freshUntilMs;
  }

  /**
   * Replaces the desired entries.
   * @param isGapless whether the source was watched without interruption, so missing entries were really removed
   */
  list(wanted: DesiredEntries, isGapless: boolean): void {
    for (const [name, text] of wanted)
      if (!this.#wanted.has(name) || this.#wanted.get(name) !== text) this.#news(name);
    for (const [name, former] of this.#wanted) {
      if (wanted.has(name)) continue;
      if (isGapless) this.#news(name, former);
      else this.#differences.delete(name);
    }
    this.#wanted = new Map(wanted);
  }

  /** @param text `undefined` if the entry was removed */
  change(name: string, text: string | undefined): void {
    if (this.#wanted.get(name) === text) return;
    if (text === undefined) this.#wanted.delete(name);
    else this.#wanted.set(name, text);
    this.#news(name);
  }

  /** Whether the entry differed from its desired value at the last call of `steps`. */
  differs(name: string): boolean {
    return this.#differences.has(name);
  }

  /** Retries all repairs that have had no effect, without delay. Call it when the target is reachable again. */
  retry(): void {
    for (const [name, { isTried }] of this.#differences)
      if (isTried) this.#differences.set(name, { dueMs: 0 });
  }

  /**
   * @param present the target's entries that any mirror has copied from this source
   * @param limit the maximum number of writes and removals; writes come first, and the rest follow in the next call
   * @param scope `known` compares only entries known to differ, so that the cost does not depend on the list's length
   */
  steps(
    present: EntriesByName,
    nowMs: number,
    limit: number,
    scope: ComparisonScope = "all",
  ): MirrorSteps {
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
    // If the target's value is not the value that the source removed, another mirror has written a newer entry.
    const isNewer = known?.former !== undefined && known.former !== present;
    if (known !== undefined && !isNewer) return known.dueMs <= nowMs;
    const waitMs = nowMs < this.#freshUntilMs ? RETRY_MS : this.#patienceMs;
    this.#differences.set(name, { dueMs: nowMs + waitMs });
    return waitMs === 0;
  }
}
