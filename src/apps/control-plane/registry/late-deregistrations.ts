import { hlcAt } from "../../../core/registry/hlc.ts";
import type { InstanceRecord } from "../../../core/registry/record.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Contact } from "../contact.ts";

const POLL_EVERY_MS = 250;

/** Above the difference between the cluster's clocks, because programs often register again just after they deregister. */
const MARGIN_MS = 250;

/** Beyond this many, the oldest is forgotten, and its instance ends by its lease or checks. */
const MAX_PENDING = 1_000;

export interface LateDeregistration {
  find(): InstanceRecord | undefined;
  /** @param atHlc when it was asked for, so that a registration which was repeated since stays */
  end(record: InstanceRecord, atHlc: number): void;
}

/** A deregistration by name also means an earlier registration at a replica that is not heard. It applies when that one arrives. */
export class LateDeregistrations {
  readonly #clock: Clock;
  readonly #contact: Pick<Contact, "hearsEveryone">;
  readonly #pending = new Map<string, LateDeregistration & { readonly atMs: number }>();
  #cancel: (() => void) | undefined;

  /** @param clock its wall clock is the cluster's */
  constructor(clock: Clock, contact: Pick<Contact, "hearsEveryone">) {
    this.#clock = clock;
    this.#contact = contact;
  }

  /** @param key the same for a repeated request */
  add(key: string, deregistration: LateDeregistration): void {
    if (this.#contact.hearsEveryone) return;
    this.#pending.delete(key);
    const [oldest = ""] = this.#pending.keys();
    if (this.#pending.size >= MAX_PENDING) this.#pending.delete(oldest);
    this.#pending.set(key, { ...deregistration, atMs: this.#clock.nowMs() });
    this.#cancel ??= this.#clock.after(POLL_EVERY_MS, () => this.#poll());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = () => undefined;
  }

  #poll(): void {
    const offsetMs = this.#clock.wallMs() - this.#clock.nowMs();
    for (const [key, { find, end, atMs }] of this.#pending) {
      const record = find();
      if (record === undefined) continue;
      this.#pending.delete(key);
      const atHlc = hlcAt(atMs + offsetMs - MARGIN_MS);
      if (record.firstRegisteredHlc < atHlc) end(record, atHlc);
    }
    if (this.#contact.hearsEveryone) this.#pending.clear();
    this.#cancel =
      this.#pending.size > 0 ? this.#clock.after(POLL_EVERY_MS, () => this.#poll()) : undefined;
  }
}
