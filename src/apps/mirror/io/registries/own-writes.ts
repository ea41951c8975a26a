import type { Clock } from "../../../../shared/timing/clock.ts";
import type { StoreFolder } from "../../entry-store.ts";

interface Write {
  /** The written value; `undefined` if the entry was removed. */
  readonly value: string | undefined;
  readonly untilMs: number;
}

/** A session's recent writes, which the registry's responses may not reflect yet. */
export class RecentWriteOverlay {
  readonly #holdMs: number;
  readonly #clock: Clock;
  readonly #writes = new Map<StoreFolder, Map<string, Write>>();

  /** @param holdMs how stale the registry's responses can be */
  constructor(holdMs: number, clock: Clock) {
    this.#holdMs = holdMs;
    this.#clock = clock;
  }

  /** @param value `undefined` for a removal */
  add(folder: StoreFolder, name: string, value: string | undefined): void {
    const writes = this.#writes.getOrInsertComputed(folder, () => new Map<string, Write>());
    writes.set(name, { value, untilMs: this.#clock.nowMs() + this.#holdMs });
  }

  forget(folder: StoreFolder, name: string): void {
    this.#writes.get(folder)?.delete(name);
  }

  /** Returns the entries that the registry listed, with this session's recent writes applied. */
  over(folder: StoreFolder, answered: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const entries = new Map(answered);
    const writes = this.#writes.get(folder) ?? new Map<string, Write>();
    for (const [name, { value, untilMs }] of writes) {
      if (untilMs < this.#clock.nowMs()) writes.delete(name);
      else if (value === undefined) entries.delete(name);
      else entries.set(name, value);
    }
    return entries;
  }
}
