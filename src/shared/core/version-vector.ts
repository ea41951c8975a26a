/** The latest change that a replica has received from one origin. The replica has all earlier changes too. */
export interface OriginPosition {
  readonly replicaId: string;
  /** Identifies one run of the origin's replica. */
  readonly epoch: number;
  readonly sequence: number;
}

/**
 * The pseudo replica id under which a version vector tracks resources, such as weights. Its epoch identifies the
 * resource store.
 */
export const RESOURCES_REPLICA_ID = "/resources";

/** The maximum number of origins, above the size of any cluster. The oldest entry is dropped first. */
export const MAX_VECTOR_ENTRIES = 64;

/** An epoch further ahead than this is treated as a clock error. Smaller errors resolve themselves within this time. */
const MAX_SKEW_MS = 3_600_000;

/**
 * The newest position of each origin that any replica has sent to this agent. The agent presents the vector to its next
 * replica, which can then detect that it lags. Origins missing from a response are kept, because the response may have
 * been encoded before their replica joined.
 */
export class VersionVector {
  readonly #positions = new Map<string, OriginPosition>();

  list(): OriginPosition[] {
    return [...this.#positions.values()];
  }

  /**
   * Merges the positions of a response. A current epoch replaces a future epoch that a wrong clock caused. Without this
   * rule, every replica would seem to lag until that future date, once the cluster had forgotten the faulty run.
   */
  merge(positions: readonly OriginPosition[], wallMs = Number.POSITIVE_INFINITY): void {
    const isFuture = ({ epoch }: OriginPosition): boolean => epoch > wallMs + MAX_SKEW_MS;
    for (const position of positions.slice(0, MAX_VECTOR_ENTRIES)) {
      const known = this.#positions.get(position.replicaId);
      if (known === undefined && this.#positions.size >= MAX_VECTOR_ENTRIES) this.#forgetOldest();
      if (
        known === undefined ||
        isBefore(known, position) ||
        (isFuture(known) && !isFuture(position))
      ) {
        this.#positions.set(position.replicaId, position);
      }
    }
  }

  /** Whether a response with these positions may lack a resource that an earlier response included. */
  hasNewerResources(positions: readonly OriginPosition[]): boolean {
    const known = this.#positions.get(RESOURCES_REPLICA_ID);
    const offered = known && positions.find(({ replicaId }) => replicaId === RESOURCES_REPLICA_ID);
    return known !== undefined && (offered === undefined || isBefore(offered, known));
  }

  /** Switches to a settled replica's resource store, even if the previous store had a higher epoch. */
  followStore(positions: readonly OriginPosition[]): void {
    const offered = positions.find(({ replicaId }) => replicaId === RESOURCES_REPLICA_ID);
    if (offered !== undefined && offered.epoch !== this.#positions.get(RESOURCES_REPLICA_ID)?.epoch)
      this.#positions.set(RESOURCES_REPLICA_ID, offered);
  }

  #forgetOldest(): void {
    const [oldest] = this.#positions.keys();
    if (oldest !== undefined) this.#positions.delete(oldest);
  }
}

/** Both positions must belong to the same replica. */
export function isBefore(a: OriginPosition, b: OriginPosition): boolean {
  return a.epoch === b.epoch ? a.sequence < b.sequence : a.epoch < b.epoch;
}
