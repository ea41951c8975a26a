/** How far a replica has received the changes of one origin: its answers include them up to there. */
export interface OriginPosition {
  readonly replicaId: string;
  /** Identifies one run of the origin's replica. */
  readonly epoch: number;
  readonly sequence: number;
}

/** The origin of resources, such as weights. Its epoch is the store's identity. No replica can have this id. */
export const RESOURCES_ORIGIN = "/resources";

/** More than any cluster has replicas; the oldest entry is dropped first. */
export const MAX_POSITIONS = 64;

/** A smaller clock error corrects itself within this time. */
const MAX_SKEW_MS = 3_600_000;

/**
 * A version vector: the newest position of each origin that any replica sent to this agent. The agent
 * presents it to the next replica, which thus knows whether its own answers are older. Origins that an
 * answer does not mention stay, because the answer may have been encoded before their replica joined.
 */
export class VersionVector {
  readonly #positions = new Map<string, OriginPosition>();

  list(): OriginPosition[] {
    return [...this.#positions.values()];
  }

  /**
   * Merges the positions that came with an answer. An epoch from a clock that was ahead gives way to a current one:
   * the cluster may have forgotten that run, and every replica would then seem to lag until that date.
   */
  merge(positions: readonly OriginPosition[], wallMs = Number.POSITIVE_INFINITY): void {
    const isFuture = ({ epoch }: OriginPosition): boolean => epoch > wallMs + MAX_SKEW_MS;
    for (const position of positions.slice(0, MAX_POSITIONS)) {
      const known = this.#positions.get(position.replicaId);
      if (known === undefined && this.#positions.size >= MAX_POSITIONS) this.#forgetOldest();
      if (
        known === undefined ||
        isBefore(known, position) ||
        (isFuture(known) && !isFuture(position))
      ) {
        this.#positions.set(position.replicaId, position);
      }
    }
  }

  /** Whether an answer with these positions may lack a resource that an earlier answer included. */
  hasNewerResources(positions: readonly OriginPosition[]): boolean {
    const known = this.#positions.get(RESOURCES_ORIGIN);
    const offered = known && positions.find(({ replicaId }) => replicaId === RESOURCES_ORIGIN);
    return known !== undefined && (offered === undefined || isBefore(offered, known));
  }

  /** A settled replica's store is the current one, even if an earlier store had a higher identity. */
  followStore(positions: readonly OriginPosition[]): void {
    const offered = positions.find(({ replicaId }) => replicaId === RESOURCES_ORIGIN);
    if (offered !== undefined && offered.epoch !== this.#positions.get(RESOURCES_ORIGIN)?.epoch)
      this.#positions.set(RESOURCES_ORIGIN, offered);
  }

  #forgetOldest(): void {
    const [oldest] = this.#positions.keys();
    if (oldest !== undefined) this.#positions.delete(oldest);
  }
}

/** Whether `a` is older than `b`; both must be of the same replica. */
export function isBefore(a: OriginPosition, b: OriginPosition): boolean {
  return a.epoch === b.epoch ? a.sequence < b.sequence : a.epoch < b.epoch;
}
