import type { ServiceKey } from "../../src/shared/core/names.ts";
import type { AttachServerEnd } from "./attach-link.ts";
import type { ReplicaDisk } from "./disks.ts";

/** The true state of one instance process, independent of any replica's view. */
export interface LedgerEntry {
  readonly registrationId: string;
  readonly key: ServiceKey;
  readonly instanceId: string;
  /** Whether the process's client still maintains the given registration. */
  readonly keeps: (registrationId: string) => boolean;
  /** Whether the process is still listening. */
  readonly isRunning: () => boolean;
  /** Whether the client asked to deregister the process. */
  isLeaving: boolean;
  /** Whether an operator asked to evict the process. */
  isEvicted: boolean;
  /** Whether a replica confirmed the removal. The process must not reappear while a replica knows of the removal. */
  isOut: boolean;
  /** When an operator last undrained the process. */
  undrainedAtMs: number;
  /** The replicas that know of the removal. */
  readonly rememberedBy: Set<string>;
  /** The latest session that held this registration, by replica. */
  readonly sessions: Map<string, AttachServerEnd>;
  /** Whether a replica expired the lease for a valid reason. */
  hasExpired: boolean;
  readonly leaseMs: number;
  /** When the process started and was first accepted by a replica. Shared by all its registration ids. */
  readonly life: { readonly startedAtMs: number; acceptedAtMs: number };
}

/** The ground truth about instance processes. Checkers compare the state of replicas and agents with it. */
export class RegistrationLedger {
  readonly #entries = new Map<string, LedgerEntry>();
  readonly #successors = new Map<string, string>();
  readonly #byInstance = new Map<string, string[]>();

  started(
    of: Pick<LedgerEntry, "registrationId" | "key" | "instanceId" | "keeps" | "leaseMs" | "life">,
  ): void {
    const { registrationId, key, instanceId } = of;
    const entry: LedgerEntry = {
      ...of,
      isRunning: () => of.keeps(registrationId),
      isLeaving: false,
      isEvicted: false,
      isOut: false,
      undrainedAtMs: Number.NEGATIVE_INFINITY,
      rememberedBy: new Set(),
      sessions: new Map(),
      hasExpired: false,
    };
    this.#entries.set(registrationId, entry);
    const name = `${key}/${instanceId}`;
    this.#byInstance.getOrInsert(name, []).push(registrationId);
  }

  /** Records that a superseded process registered again under a new id. */
  renamed(former: string, registrationId: string): void {
    const entry = this.#entries.get(former);
    if (entry === undefined) return;
    this.started({ ...entry, registrationId });
    Object.assign(this.#entries.get(registrationId) ?? {}, { isLeaving: entry.isLeaving });
    this.#successors.set(former, registrationId);
  }

  /** Marks a registration as leaving. Also marks its successor ids, which the client may not have received yet. */
  leaves(registrationId: string): void {
    const entry = this.#entries.get(registrationId);
    if (entry === undefined || entry.isLeaving) return;
    entry.isLeaving = true;
    this.leaves(this.#successors.get(registrationId) ?? "");
  }

  find(registrationId: string): LedgerEntry | undefined {
    return this.#entries.get(registrationId);
  }

  /** True when another process claimed the same id. */
  hasRival({ key, instanceId }: LedgerEntry): boolean {
    return (this.#byInstance.get(`${key}/${instanceId}`)?.length ?? 0) > 1;
  }

  /** The other processes that claimed the same id. */
  rivalsOf({ key, instanceId, life }: LedgerEntry): LedgerEntry[] {
    const ids = this.#byInstance.get(`${key}/${instanceId}`) ?? [];
    return ids.flatMap((id) => this.#entries.get(id) ?? []).filter((one) => one.life !== life);
  }

  /** Whether an operator evicted the process, under any of its registration ids. */
  wasEvicted({ key, instanceId, life }: LedgerEntry): boolean {
    const ids = this.#byInstance.get(`${key}/${instanceId}`) ?? [];
    return ids
      .flatMap((id) => this.#entries.get(id) ?? [])
      .some((one) => one.life === life && one.isEvicted);
  }

  /** Records that a replica confirmed and persisted the removal of a registration. */
  recordConfirmedRemoval(registrationId: string, replica: string): void {
    const entry = this.#entries.get(registrationId);
    if (entry === undefined) return;
    entry.isOut = true;
    entry.rememberedBy.add(replica);
  }

  /** Records that a replica has seen the removal of a registration, whichever replica originated it. */
  ended(registrationId: string, replica: string): void {
    this.#entries.get(registrationId)?.rememberedBy.add(replica);
  }

  /** Records a crash: the replica forgets unpersisted removals. A removal that all replicas forget may be undone. */
  died(replica: string, { header, journal }: ReplicaDisk): void {
    const tombstones = [...(header?.tombstones ?? [])];
    for (const entry of journal) if ("fence" in entry) tombstones.push(entry.fence);
    const ends = tombstones.filter(({ kind }) => kind === "registration");
    const written = new Set<string>(ends.map(({ registrationId }) => registrationId));
    for (const entry of this.#entries.values()) {
      if (written.has(entry.registrationId)) continue;
      entry.rememberedBy.delete(replica);
      if (entry.rememberedBy.size === 0) entry.isOut = false;
    }
  }

  /** Yields every process whose removal was confirmed. */
  *confirmedRemovals(): Iterable<LedgerEntry> {
    for (const entry of this.#entries.values()) if (entry.isOut) yield entry;
  }
}
