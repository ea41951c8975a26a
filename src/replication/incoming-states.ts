import { withoutPeerGuess } from "../registry/core/guesses.ts";
import { hlcWallMs } from "../registry/core/hlc.ts";
import type { ProcessState } from "../registry/core/instance-state.ts";
import type { Registry } from "../registry/core/registry.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { ForgottenRemovals } from "./core/forgotten-removals.ts";
import type { StateEntry } from "./core/messages.ts";

export class IncomingStateMerger {
  readonly forgotten: ForgottenRemovals;
  readonly #registry: Registry;
  readonly #clock: Clock;
  readonly #isHeard: (replicaId: string) => boolean;
  readonly #written: (entry: StateEntry) => void;
  /** By the id of the owning replica. */
  readonly #futureDatedCounts = new Map<string, number>();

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

  /** Returns how many processes of the given replica have arrived with a registration time in the future. */
  futureDatedCount(replicaId: string): number {
    return this.#futureDatedCounts.get(replicaId) ?? 0;
  }

  /**
   * Merges an entry at once, whatever its date. Callers need the instance, and a future date does not protect its id,
   * because a successor is always dated after the process that it replaces.
   * @param from the replica that sent the entry
   * @returns the result of `Registry.merge`
   */
  merge(entry: StateEntry, from = ""): ReturnType<Registry["merge"]> {
    const time = { nowMs: this.#clock.nowMs(), wallMs: this.#clock.wallMs() };
    const { service, id, state } = entry;
    const registry = this.#registry;
    this.#countIfFutureDated(entry, time.wallMs);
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

  /** Counts each process once. A direct successor inherits its future date, which says nothing about its owner's clock. */
  #countIfFutureDated({ service, id, state: [newest] }: StateEntry, wallMs: number): void {
    if (newest?.attachment === undefined || newest.firstHlc === 0) return;
    if (this.#registry.hlc.isPlausible(newest.firstHlc, wallMs)) return;
    const explainsDate = ({ registrationId, firstHlc }: ProcessState): boolean =>
      registrationId === newest.registrationId ||
      hlcWallMs(firstHlc) >= hlcWallMs(newest.firstHlc) - 1;
    if (this.#registry.stateOf(service, id).some(explainsDate)) return;
    const { replicaId } = newest.attachment.owner;
    this.#futureDatedCounts.set(replicaId, this.futureDatedCount(replicaId) + 1);
  }
}
