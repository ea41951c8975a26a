import { withoutGuess } from "../../../core/registry/guesses.ts";
import { hlcWallMs } from "../../../core/registry/hlc.ts";
import { join, type ProcessState } from "../../../core/registry/instance-state.ts";
import type { Registry } from "../../../core/registry/registry.ts";
import type { StateEntry } from "../../../core/replication/messages.ts";
import type { Clock } from "../../../ports/clock.ts";

/** With more, a clock is more than a little off, and waiting does not help. */
const MAX_EARLY = 10_000;

/** The same after this long. A date matters only between processes of one id, whereas callers miss the instance. */
const MAX_WAIT_MS = 10_000;

type Early = StateEntry & { readonly sinceMs: number; readonly senders: ReadonlySet<string> };

const NOTHING = { isNews: false, isOutdated: false };

/** Merges what other replicas know into the registry. */
export class IncomingStates {
  readonly #registry: Registry;
  readonly #clock: Clock;
  readonly #isHeard: (replicaId: string) => boolean;
  /** Instances whose first registration lies too far ahead: they would win over all others. */
  readonly #early = new Map<string, Early>();

  /** @param clock its wall time is the cluster's: other replicas' timestamps are checked against it */
  constructor(registry: Registry, clock: Clock, isHeard: (replicaId: string) => boolean) {
    this.#isHeard = isHeard;
    this.#registry = registry;
    this.#clock = clock;
  }

  /** Instances that wait for the time of their first registration. */
  get earlyCount(): number {
    return this.#early.size;
  }

  /** Of those, the ones that a replica owns. */
  earlyOf(replicaId: string): number {
    const entries = [...this.#early.values()];
    return entries.filter(({ state }) => state[0]?.attachment?.owner.replicaId === replicaId)
      .length;
  }

  /** Whether a change of that replica waits, perhaps behind a later process of another one. */
  holdsBack(replicaId: string): boolean {
    const isSender = ({ senders }: Early): boolean => senders.has(replicaId);
    return this.earlyOf(replicaId) > 0 || [...this.#early.values()].some(isSender);
  }

  /** @param from the replica that sent it. @returns see `Registry.merge` */
  merge(entry: StateEntry, from = ""): ReturnType<Registry["merge"]> {
    if (!this.#isEarly(entry, this.#clock.wallMs())) return this.#apply(entry, from);
    const key = `${entry.service}/${entry.id}`;
    const waiting = this.#early.get(key);
    if (waiting === undefined && this.#early.size >= MAX_EARLY) return this.#apply(entry, from);
    const state = join(waiting?.state ?? [], entry.state);
    const senders = new Set(waiting?.senders).add(from);
    const sinceMs = waiting?.sinceMs ?? this.#clock.nowMs();
    this.#early.set(key, { ...entry, state, sinceMs, senders });
    return NOTHING;
  }

  /** Called each second: time has passed. */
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
    return this.#registry.merge(entry.service, entry.id, this.#believed(entry, from), time);
  }

  /** An owner that is heard says itself whether a guess about its instance is right. */
  #believed({ service, id, state }: StateEntry, from: string): StateEntry["state"] {
    const record = this.#registry.services.get(service)?.records.get(id);
    if (record === undefined || record.group.ownerId === from) return state;
    return this.#isHeard(record.group.ownerId) ? withoutGuess(record, state) : state;
  }

  /** Timestamps decide between processes; that of a known process is trusted, and so is that of its successor. */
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
