import { errorCodeAndMessage } from "../../../../shared/network/error-text.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { StoredEntries } from "../../core/mirrored-service.ts";
import type { StoreFolder, StoreListener } from "../../entry-store.ts";
import { type RegistryAccess, RegistryClient } from "./registry-client.ts";

interface Write {
  /** The written value; `undefined` if the entry was removed. */
  readonly value: string | undefined;
  readonly untilMs: number;
}

/** A session with a registry whose responses may not reflect the session's recent writes yet. */
export abstract class RegistrySession {
  /** How stale the registry's responses can be. */
  protected abstract readonly staleMs: number;
  protected readonly client: RegistryClient;
  protected readonly clock: Clock;
  /** The entries in the registry's last response for each folder. */
  protected readonly answered = new Map<StoreFolder, StoredEntries>();
  protected cancelRenewal: () => void = () => undefined;
  protected isOver = false;
  readonly #listener: StoreListener;
  readonly #writes = new Map<StoreFolder, Map<string, Write>>();

  constructor(access: RegistryAccess, clock: Clock, listener: StoreListener) {
    this.client = new RegistryClient(access);
    this.clock = clock;
    this.#listener = listener;
  }

  close(): void {
    this.isOver = true;
    this.cancelRenewal();
    this.client.close();
  }

  protected listed(folder: StoreFolder, entries: StoredEntries): void {
    this.answered.set(folder, entries);
    this.#listener.listed(folder, this.entriesOf(folder));
  }

  /** @param value `undefined` for a removal */
  protected wrote(folder: StoreFolder, name: string, value: string | undefined): void {
    const writes = this.#writes.getOrInsertComputed(folder, () => new Map<string, Write>());
    writes.set(name, { value, untilMs: this.clock.nowMs() + this.staleMs });
    if (!this.isOver) this.#listener.listed(folder, this.entriesOf(folder));
  }

  protected forgetWrite(folder: StoreFolder, name: string): void {
    this.#writes.get(folder)?.delete(name);
  }

  /** Returns the entries that the registry listed, with this session's recent writes applied. */
  protected entriesOf(folder: StoreFolder): StoredEntries {
    const entries = new Map(this.answered.get(folder));
    const writes = this.#writes.get(folder) ?? new Map<string, Write>();
    for (const [name, { value, untilMs }] of writes) {
      if (untilMs < this.clock.nowMs()) writes.delete(name);
      else if (value === undefined) entries.delete(name);
      else entries.set(name, value);
    }
    return entries;
  }

  protected failed(error: unknown): void {
    if (this.isOver) return;
    this.close();
    this.#listener.ended(errorCodeAndMessage(error).message);
  }
}
