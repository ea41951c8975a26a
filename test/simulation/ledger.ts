import type { ServiceKey } from "../../src/core/model/names.ts";
import type { AttachServerEnd } from "./attach-link.ts";
import type { ReplicaDisk } from "./disks.ts";

/** The truth about one process of an instance, whatever any replica believes. */
export interface LedgerEntry {
  readonly registrationId: string;
  readonly key: ServiceKey;
  readonly instanceId: string;
  /** Whether its client keeps a registration of that id. */
  readonly keeps: (registrationId: string) => boolean;
  /** Something listens there. */
  readonly isRunning: () => boolean;
  /** Its client asked to take it out. */
  isLeaving: boolean;
  /** An operator asked to evict it. */
  isEvicted: boolean;
  /** A replica confirmed its end: it must never come back while any replica remembers that. */
  isOut: boolean;
  /** When an operator last took a drain of it back. */
  undrainedAtMs: number;
  /** The replicas that know its end. */
  readonly rememberedBy: Set<string>;
  /** The sessions that kept it last, by replica. */
  readonly sessions: Map<string, AttachServerEnd>;
  /** A replica decided that its lease was over, and had reason to. */
  hasExpired: boolean;
  readonly leaseMs: number;
  /** Shared by all ids that the process has had: when it started, and when a replica first accepted it. */
  readonly life: { readonly startedAtMs: number; acceptedAtMs: number };
}

/** What really happened: the checkers compare what replicas and agents believe with it. */
export class Ledger {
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
    const siblings = this.#byInstance.get(name);
    if (siblings === undefined) this.#byInstance.set(name, [registrationId]);
    else siblings.push(registrationId);
  }

  /** A process that was superseded registered again, under a new id. */
  renamed(former: string, registrationId: string): void {
    const entry = this.#entries.get(former);
    if (entry === undefined) return;
    this.started({ ...entry, registrationId });
    Object.assign(this.#entries.get(registrationId) ?? {}, { isLeaving: entry.isLeaving });
    this.#successors.set(former, registrationId);
  }

  /** Also under a new id of which its client has not heard yet. */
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

  /** That replica said, and wrote down, that it is out. */
  answeredOut(registrationId: string, replica: string): void {
    const entry = this.#entries.get(registrationId);
    if (entry === undefined) return;
    entry.isOut = true;
    entry.rememberedBy.add(replica);
  }

  /** That replica has seen its end, whichever one reported it. */
  ended(registrationId: string, replica: string): void {
    this.#entries.get(registrationId)?.rememberedBy.add(replica);
  }

  /** A replica forgets what is not on its disk; an end that no replica remembers may be undone. */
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

  /** Every process that was answered to be out. */
  *out(): Iterable<LedgerEntry> {
    for (const entry of this.#entries.values()) if (entry.isOut) yield entry;
  }
}
