import { BoundedMap } from "../shared/core/bounded-map.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { PeerContact } from "./contact.ts";
import { hlcAt } from "./core/hlc.ts";
import { hasReturned } from "./core/process-order.ts";
import type { InstanceRecord } from "./core/record.ts";
import type { RegistrationTimes } from "./core/registration-dates.ts";

const POLL_EVERY_MS = 250;

/** Subtracted from a deregistration's time, so that clock skew cannot end a registration made right afterwards. */
const MARGIN_MS = 250;

/**
 * The limit on pending deregistrations. The oldest is dropped, and its instance is left to lease expiry or health
 * checks.
 */
const MAX_PENDING = 1_000;

export interface LateDeregistration {
  find(): InstanceRecord | undefined;
  /** @param atHlc the time of the request, so that a peer keeps a registration that was repeated there since then */
  end(record: InstanceRecord, atHlc: number): void;
}

interface Pending extends LateDeregistration {
  readonly atMs: number;
  /** Whether the request found a registration, whose removal lets a superseded process return. */
  readonly freesId: boolean;
}

/**
 * Remembers deregistrations by name while a replica is unreachable, and applies them to older registrations that arrive
 * later.
 */
export class LateDeregistrations {
  readonly #clock: Clock;
  readonly #contact: Pick<PeerContact, "hearsEveryone">;
  readonly #dates: Pick<RegistrationTimes, "lastRepeated">;
  readonly #pending = new BoundedMap<string, Pending>(MAX_PENDING);
  #cancel: (() => void) | undefined;

  /** @param clock a clock with the cluster's agreed wall time */
  constructor(
    clock: Clock,
    contact: Pick<PeerContact, "hearsEveryone">,
    dates: Pick<RegistrationTimes, "lastRepeated">,
  ) {
    this.#clock = clock;
    this.#contact = contact;
    this.#dates = dates;
  }

  /** @param key identifies the request, so that a repeat replaces the pending entry */
  add(key: string, deregistration: LateDeregistration): void {
    if (this.#contact.hearsEveryone) return;
    this.#pending.set(key, {
      ...deregistration,
      atMs: this.#clock.nowMs(),
      freesId: deregistration.find() !== undefined,
    });
    this.#cancel ??= this.#clock.after(POLL_EVERY_MS, () => this.#poll());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = () => undefined;
  }

  #poll(): void {
    const offsetMs = this.#clock.wallMs() - this.#clock.nowMs();
    for (const [key, { find, end, atMs, freesId }] of this.#pending) {
      const record = find();
      if (record === undefined) continue;
      this.#pending.delete(key);
      if (freesId && hasReturned(record.instance.registrationId)) continue;
      const atHlc = hlcAt(atMs + offsetMs - MARGIN_MS);
      const sentHlc = Math.max(record.firstRegisteredHlc, this.#dates.lastRepeated(record) ?? 0);
      if (sentHlc < atHlc) end(record, atHlc);
    }
    if (this.#contact.hearsEveryone) this.#pending.clear();
    this.#cancel =
      this.#pending.size > 0 ? this.#clock.after(POLL_EVERY_MS, () => this.#poll()) : undefined;
  }
}
