import type { Registry, RegistryTime } from "../registry/core/registry.ts";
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
  readonly #answered = new Set<string>();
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
    this.#listed.clear();
  }

  /** Records a replica's full list of instances. */
  answered(replicaId: string, entries: readonly StateEntry[]): void {
    if (!this.isOpen) return;
    this.#answered.add(replicaId);
    for (const { service, id } of entries) this.#listed.add(`${service}/${id}`);
  }

  /** Ends the recovery once all reachable replicas have sent their lists. @param heard the reachable replicas' ids */
  end(heard: readonly string[], time: RegistryTime): void {
    const { nowMs } = time;
    if (this.#sinceMs === undefined || nowMs - this.#sinceMs < HEARD_WITHIN_MS) return;
    if (heard.length === 0 || !heard.every((id) => this.#answered.has(id))) return;
    this.#sinceMs = undefined;
    for (const group of this.#registry.foreign.values()) {
      for (const record of group.members()) {
        const isListed = this.#listed.has(`${record.service.key}/${record.id}`);
        if (!isListed) this.#registry.drop(record, time);
      }
    }
  }
}
