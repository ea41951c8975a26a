import { truncateText } from "../../../../shared/core/text.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";

export interface RegionContact {
  /** When trust data was last exchanged, on the monotonic clock. */
  readonly heardAtMs?: number;
  /** The last failure since then. */
  readonly problem?: string;
}

/** The outcomes of trust exchanges, by link id. */
export class RegionContacts {
  readonly #clock: Clock;
  readonly #contacts = new Map<string, RegionContact>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of(id: string): RegionContact {
    return this.#contacts.get(id) ?? {};
  }

  heard(id: string): void {
    this.#contacts.set(id, { heardAtMs: this.#clock.nowMs() });
  }

  failed(id: string, problem: string): void {
    this.#contacts.set(id, { ...this.of(id), problem: truncateText(problem, 400) });
  }

  retain(ids: readonly string[]): void {
    for (const id of this.#contacts.keys()) if (!ids.includes(id)) this.#contacts.delete(id);
  }
}
