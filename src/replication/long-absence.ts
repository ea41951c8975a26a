import type { Registry, RegistryTime } from "../registry/core/registry.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { StateEntry } from "./core/messages.ts";

/** The time within which a heartbeat arrives from every running replica. */
const HEARD_WITHIN_MS = 3_000;

/**
 * Handles recovery after over half an hour without contact, when peers may have dropped tombstones. Until all peers
 * have sent their full lists, this replica shares only its own instances. It then drops the instances that no peer has.
 */
export class LongAbsenceRecovery {
  readonly #registry: Registry;
  #sinceMs: number | undefined;
  /** The log position of each replica's first full list. */
  readonly #answered = new Map<string, OriginPosition>();
  /** The latest change that each replica has sent for an instance during the recovery. */
  readonly #changed = new Map<string, Map<string, OriginPosition>>();
  readonly #listed = new Set<string>();

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** True during recovery, while the local copies of other replicas' instances may be obsolete. */
  get isOpen(): boolean {
    return this.#sinceMs !== undefined;
  }

  begin(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#answered.clear();
    this.#changed.clear();
    this.#listed.clear();
  }

  /** Records a replica's full list of instances. */
  answered(position: OriginPosition, entries: readonly StateEntry[]): void {
    if (!this.isOpen) return;
    if (!this.#answered.has(position.replicaId)) this.#answered.set(position.replicaId, position);
    for (const { service, id } of entries) this.#listed.add(`${service}/${id}`);
  }

  /** Records changes, because an instance that registers after its replica has sent its list is in no list. */
  changed(position: OriginPosition, entries: readonly StateEntry[]): void {
    if (!this.isOpen) return;
    for (const { service, id } of entries) {
      const key = `${service}/${id}`;
      this.#changed.set(
        key,
        (this.#changed.get(key) ?? new Map()).set(position.replicaId, position),
      );
    }
  }

  /** Ends the recovery once all reachable replicas have sent their lists. @param heard the reachable replicas' ids */
  end(heard: readonly string[], time: RegistryTime): void {
    const { nowMs } = time;
    if (this.#sinceMs === undefined || nowMs - this.#sinceMs < HEARD_WITHIN_MS) return;
    if (heard.length === 0 || !heard.every((id) => this.#answered.has(id))) return;
    this.#sinceMs = undefined;
    for (const group of this.#registry.foreign.values()) {
      for (const record of group.members()) {
        if (!this.#isCurrent(`${record.service.key}/${record.id}`))
          this.#registry.drop(record, time);
      }
    }
  }

  /** A change from before its replica's list proves nothing, because it may have been delayed for the whole absence. */
  #isCurrent(key: string): boolean {
    if (this.#listed.has(key)) return true;
    return [...(this.#changed.get(key)?.values() ?? [])].some(({ replicaId, epoch, sequence }) => {
      const list = this.#answered.get(replicaId);
      return list !== undefined && (epoch - list.epoch || sequence - list.sequence) > 0;
    });
  }
}
