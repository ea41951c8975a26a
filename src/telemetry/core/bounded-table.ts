/** Agents choose the names, so the length of a name needs a limit too. */
const MAX_NAME_LENGTH = 512;

/** Called for each row that a table rejects or evicts. */
export type OnRowDropped = (cause: string) => void;

/** Returns the `OnRowDropped` for the tables of one service. */
export type RowDropsOf = (service: string) => OnRowDropped;

export class BoundedTable<Row> {
  readonly #maxRows: number;
  readonly #evictsOldest: boolean;
  readonly #onDropped: OnRowDropped | undefined;
  readonly #entries = new Map<string, { readonly row: Row; usedAtMs: number }>();

  /** @param whenFull whether a new name is rejected, or replaces the least recently used row */
  constructor(maxRows: number, whenFull: "reject" | "evict" = "reject", onDropped?: OnRowDropped) {
    this.#onDropped = onDropped;
    this.#maxRows = maxRows;
    this.#evictsOldest = whenFull === "evict";
  }

  get size(): number {
    return this.#entries.size;
  }

  get(name: string): Row | undefined {
    return this.#entries.get(name)?.row;
  }

  /** Finds or creates a row, and marks it as used. Returns `undefined` if the table has no room for the name. */
  use(name: string, newRow: (name: string) => Row, nowMs: number = 0): Row | undefined {
    const known = this.#entries.get(name);
    if (known === undefined && !this.#makeRoom(name)) return undefined;
    const entry = known ?? { row: newRow(name), usedAtMs: nowMs };
    entry.usedAtMs = nowMs;
    // A Map keeps the order of insertion, so inserting again moves the row to the end.
    if (this.#evictsOldest) this.#entries.delete(name);
    if (this.#evictsOldest || known === undefined) this.#entries.set(name, entry);
    return entry.row;
  }

  rows(): Row[] {
    return Array.from(this.#entries.values(), ({ row }) => row);
  }

  entries(): [name: string, row: Row][] {
    return Array.from(this.#entries, ([name, { row }]) => [name, row]);
  }

  expire(cutoffMs: number): void {
    for (const [name, { usedAtMs }] of this.#entries)
      if (usedAtMs < cutoffMs) this.#entries.delete(name);
  }

  #makeRoom(name: string): boolean {
    if (name.length > MAX_NAME_LENGTH) {
      this.#onDropped?.(`a name is longer than ${MAX_NAME_LENGTH} characters`);
      return false;
    }
    if (this.#entries.size < this.#maxRows) return true;
    this.#onDropped?.(`a table has reached its limit of ${this.#maxRows} rows`);
    const [oldest = ""] = this.#entries.keys();
    return this.#evictsOldest && this.#entries.delete(oldest);
  }
}
