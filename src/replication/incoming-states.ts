import { withoutPeerGuess } from "../registry/core/guesses.ts";
import { hlcWallMs } from "../registry/core/hlc.ts";
import { joinStates, type ProcessState } from "../registry/core/instance-state.ts";
import type { Registry } from "../registry/core/registry.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ForgottenRemovals } from "./core/forgotten-removals.ts";
import type { StateEntry } from "./core/messages.ts";

/** The maximum number of delayed future-dated entries. More means a badly wrong clock, so waiting is useless. */
const MAX_EARLY = 10_000;

/**
 * How long a future-dated entry is delayed. The wait is short, because callers need the instance and the timestamp only
 * orders processes with the same id.
 */
const MAX_WAIT_MS = 10_000;

type FutureDatedEntry = StateEntry & {
  readonly sinceMs: number;
  readonly senders: ReadonlySet<string>;
  readonly isOfLoad: boolean;
};

const NOTHING = { isNews: false, isOutdated: false };

export class IncomingStateMerger {
  readonly forgotten: ForgottenRemovals;
  readonly #registry: Registry;
  readonly #clock: Clock;
  readonly #isHeard: (replicaId: string) => boolean;
  readonly #written: (entry: StateEntry) => void;
  /** Entries that are delayed because their registration time is so far ahead that they would win every conflict. */
  readonly #early = new Map<string, FutureDatedEntry>();

  /**
   * @param clock a clock with the cluster's agreed wall time, for checking other replicas' timestamps
   * @param written sends an instance's state to all replicas
   */
  constructor(
    registry: Registry,
    clock: Clock,
    isHeard: (replicaId: string) => boolean,
    written: (entry: StateEntry) => void,
  ) {
    this.forgotten = new ForgottenRemovals(registry.retentionMs / 2);
    this.#written = written;
    this.#isHeard = isHeard;
    this.#registry = registry;
    this.#clock = clock;
  }

  get earlyCount(): number {
    return this.#early.size;
  }

  /** Returns the number of instances of the given replica that are delayed because they are dated in the future. */
  earlyOf(replicaId: string): number {
    const entries = [...this.#early.values()];
    return entries.filter(({ state }) => state[0]?.attachment?.owner.replicaId === replicaId)
      .length;
  }

  /** Whether a change from the given replica is delayed because an entry for its instance is dated in the future. */
  holdsBack(replicaId: string): boolean {
    const mayHaveItsChange = ({ senders, isOfLoad }: FutureDatedEntry): boolean =>
      isOfLoad || senders.has(replicaId);
    return this.earlyOf(replicaId) > 0 || [...this.#early.values()].some(mayHaveItsChange);
  }

  /** Whether a delayed entry is about to supersede a process of this replica, which peers may therefore never list. */
  get contestsOwn(): boolean {
    const { services } = this.#registry;
    return [...this.#early.values()].some(
      ({ service, id }) => services.get(service)?.records.get(id)?.isOwn,
    );
  }

  /**
   * @param from the replica that sent the entry
   * @param isOfLoad whether the entry is part of a peer's whole state, which stands in for the logs of all replicas
   * @returns the result of `Registry.merge`
   */
  merge(entry: StateEntry, from = "", isOfLoad = false): ReturnType<Registry["merge"]> {
    if (!this.#isEarly(entry, this.#clock.wallMs())) return this.#apply(entry, from);
    const key = `${entry.service}/${entry.id}`;
    const waiting = this.#early.get(key);
    if (waiting === undefined && this.#early.size >= MAX_EARLY) return this.#apply(entry, from);
    const state = joinStates(waiting?.state ?? [], entry.state);
    const senders = new Set(waiting?.senders).add(from);
    const sinceMs = waiting?.sinceMs ?? this.#clock.nowMs();
    this.#early.set(key, {
      ...entry,
      state,
      sinceMs,
      senders,
      isOfLoad: isOfLoad || waiting?.isOfLoad === true,
    });
    return NOTHING;
  }

  /** Merges the delayed entries that are now due. Called each second. */
  retry(): void {
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    for (const [key, entry] of this.#early) {
      if (this.#isEarly(entry, wallMs) && nowMs - entry.sinceMs < MAX_WAIT_MS) continue;
      this.#early.delete(key);
      this.#apply(entry, "");
    }
  }

  #apply(entry: StateEntry, from: string): ReturnType<Registry["merge"]> {
    const time = { nowMs: this.#clock.nowMs(), wallMs: this.#clock.wallMs() };
    const { service, id, state } = entry;
    const registry = this.#registry;
    this.forgotten.received(state, time.nowMs);
    if (!this.forgotten.isFromBefore(state, time.nowMs) || registry.stateOf(service, id).length > 0)
      return registry.merge(service, id, this.#believed(entry, from), time);
    const result = registry.merge(
      service,
      id,
      this.forgotten.ended(state, registry.hlc.tick(time.wallMs)),
      time,
    );
    this.#written(entry);
    return result;
  }

  /** Drops other replicas' guesses about an instance whose owner is reachable, because the owner is authoritative. */
  #believed({ service, id, state }: StateEntry, from: string): StateEntry["state"] {
    const record = this.#registry.services.get(service)?.records.get(id);
    if (record === undefined || record.group.ownerId === from) return state;
    return this.#isHeard(record.group.ownerId) ? withoutPeerGuess(record, state) : state;
  }

  /** Whether an entry is dated too far in the future. A known process and its direct successor are always trusted. */
  #isEarly({ service, id, state: [newest] }: StateEntry, wallMs: number): boolean {
    if (newest === undefined || newest.firstHlc === 0) return false;
    if (this.#registry.hlc.isPlausible(newest.firstHlc, wallMs)) return false;
    const known = this.#registry.stateOf(service, id);
    const isTrusted = ({ registrationId, firstHlc }: ProcessState) =>
      registrationId === newest.registrationId ||
      hlcWallMs(firstHlc) >= hlcWallMs(newest.firstHlc) - 1;
    return !known.some(isTrusted);
  }
}
