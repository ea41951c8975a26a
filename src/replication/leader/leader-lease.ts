import { LaterFormatError } from "../../shared/core/later-format.ts";
import type { Log } from "../../shared/log/log.ts";
import type { LeaderElection, LeaderLeaseStore } from "../../shared/nats/leadership.ts";
import type { Clock } from "../../shared/timing/clock.ts";

/** A leader that does not renew for this long is replaced. Matches the default instance lease. */
const DEFAULT_TTL_MS = 15_000;

/** Three renewals per TTL tolerate two lost renewals. */
const RENEWALS_PER_TTL = 3;

/** The fraction of the TTL reserved for clock drift. Real drift between machines is much smaller. */
const DRIFT_SHARE = 0.1;

/** An outage of the lease store is logged after this many TTLs, because NATS elections take seconds. */
const SILENT_TERMS = 4;

export interface LeaderLeaseOptions {
  readonly replicaId: string;
  readonly cell: LeaderLeaseStore;
  readonly clock: Clock;
  readonly log: Log;
  readonly ttlMs?: number;
}

interface Seen {
  readonly revision: number;
  /** When this revision was first seen, by the local clock: no clocks of two machines are compared. */
  readonly sinceMs: number;
}

/**
 * Leader election by a lease in one compare-and-set record (the cell). The leader renews it three times per TTL.
 * Another replica takes over after a TTL without change, and the revision of that write is its term.
 *   following -> leading: the cell is unchanged for a TTL, and compare-and-set succeeds
 *   leading -> following: another revision appears, or no renewal is confirmed for 0.9 TTL
 */
export class LeaderLease implements LeaderElection {
  readonly #options: LeaderLeaseOptions;
  readonly #ttlMs: number;
  #leader = "";
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** When requests to the lease store began to fail, or `undefined` while they succeed. */
  #silentSinceMs: number | undefined;
  #isSilenceSaid = false;
  #seen: Seen | undefined;
  #term = 0;
  #ownRevision = 0;
  #leadsUntilMs = Number.NEGATIVE_INFINITY;
  #cancel: () => void = () => undefined;
  #isClosed = false;

  constructor(options: LeaderLeaseOptions) {
    this.#options = options;
    this.#ttlMs = options.ttlMs ?? DEFAULT_TTL_MS;
    this.#again();
  }

  /** The leader's replica id, or `""` if unknown. A value read more than a TTL ago is ignored. */
  get leader(): string {
    const { clock, replicaId } = this.#options;
    if (this.term() !== undefined) return replicaId;
    const isRecent = clock.nowMs() - this.#readAtMs < this.#ttlMs;
    return isRecent && this.#leader !== replicaId ? this.#leader : "";
  }

  get lacksQuorum(): boolean {
    return this.#options.cell.lacksQuorum?.() ?? false;
  }

  term(): number | undefined {
    return this.#options.clock.nowMs() < this.#leadsUntilMs ? this.#term : undefined;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancel();
    const { cell, log } = this.#options;
    const isLeading = this.term() !== undefined;
    this.#leadsUntilMs = Number.NEGATIVE_INFINITY;
    try {
      if (isLeading) await cell.write("", this.#ownRevision);
    } catch (error) {
      log.warn({ err: error }, "the leader lease could not be released; it expires by itself");
    }
    await cell.close();
  }

  #again(): void {
    const step = (): void => {
      this.#step()
        .then(
          () => this.#answered(),
          (error: unknown) => this.#unanswered(error),
        )
        .finally(() => {
          if (!this.#isClosed) this.#again();
        });
    };
    this.#cancel = this.#options.clock.after(this.#ttlMs / RENEWALS_PER_TTL, step);
  }

  #answered(): void {
    this.#silentSinceMs = undefined;
    this.#isSilenceSaid = false;
  }

  #unanswered(error: unknown): void {
    const { clock, log } = this.#options;
    const nowMs = clock.nowMs();
    this.#silentSinceMs ??= nowMs;
    if (this.#isSilenceSaid) return;
    if (error instanceof LaterFormatError) {
      this.#isSilenceSaid = true;
      log.error({}, `this replica cannot lead: ${error.message}`);
      return;
    }
    if (nowMs - this.#silentSinceMs < SILENT_TERMS * this.#ttlMs) return;
    this.#isSilenceSaid = true;
    log.warn(
      { err: error },
      "no replica leads, because NATS does not store the lease: histories of deleted policies are not cleared",
    );
  }

  /** Renews the lease, or reads it and tries to acquire it. Writes at most once. */
  async #step(): Promise<void> {
    const { cell, clock, replicaId } = this.#options;
    const startedMs = clock.nowMs();
    if (this.term() !== undefined) {
      await this.#renew(startedMs);
      return;
    }
    const found = await cell.read();
    const revision = found?.revision ?? 0;
    const holder = found?.value ?? "";
    this.#leader = holder;
    this.#readAtMs = clock.nowMs();
    if (this.#seen?.revision !== revision) this.#seen = { revision, sinceMs: clock.nowMs() };
    const isFree = holder === "" || holder === replicaId;
    if (!isFree && startedMs - this.#seen.sinceMs < this.#ttlMs) return;
    await this.#took(await cell.write(replicaId, revision), startedMs);
  }

  async #renew(startedMs: number): Promise<void> {
    const { cell, replicaId } = this.#options;
    const revision = await cell.write(replicaId, this.#ownRevision);
    if (revision === undefined) this.#lose();
    else this.#hold(revision, startedMs);
  }

  #took(revision: number | undefined, startedMs: number): void {
    if (revision === undefined || this.#isClosed) return;
    this.#term = revision;
    this.#hold(revision, startedMs);
    this.#options.log.info({ term: revision }, "this replica leads from now on");
  }

  /** Extends the leadership from the start of the write, so that it expires before other replicas may take over. */
  #hold(revision: number, startedMs: number): void {
    this.#ownRevision = revision;
    this.#leadsUntilMs = startedMs + this.#ttlMs * (1 - DRIFT_SHARE);
  }

  #lose(): void {
    this.#leadsUntilMs = Number.NEGATIVE_INFINITY;
    this.#seen = undefined;
    this.#options.log.warn({ term: this.#term }, "another replica leads now");
  }
}
