import { MeshError } from "../../shared/core/mesh-error.ts";
import { isBefore, type OriginPosition } from "../../shared/core/version-vector.ts";
import type { ReplicaKnowledge } from "../core/replica-knowledge.ts";
import { LOST_CHANGES_TIMEOUT_MS } from "../core/replica-knowledge.ts";

/** The maximum size of `#behindSinceMs`. Far more entries than can be in use at once. */
const MAX_REMEMBERED = 1_000;

export interface ReplicaFreshness {
  readonly knowledge: ReplicaKnowledge;
  /** Whether the replica has every change that the client has seen. */
  readonly isCaughtUp: boolean;
  readonly positions: readonly OriginPosition[];
  /** Returns the time since the last message from another replica; 0 for an unknown replica. */
  readonly silentMsOf: (replicaId: string) => number;
}

/** Decides whether a replica's lists may replace those that a client in simple mode received elsewhere. */
export class SimpleModeAdmission {
  /**
   * When this replica first lagged behind each set of replication positions. Stored here, because a rejected stream is
   * closed.
   */
  readonly #behindSinceMs = new Map<string, number>();

  /** @returns `undefined` if the client may receive lists */
  refusal(
    seen: readonly OriginPosition[],
    replica: ReplicaFreshness,
    nowMs: number,
  ): MeshError | undefined {
    if (!replica.knowledge.canReplaceLists(nowMs))
      return keepYourLists("has just started, and may not know all instances");
    if (replica.isCaughtUp) return undefined;
    const behind = replica.positions.filter((own) =>
      seen.some((one) => one.replicaId === own.replicaId && isBefore(own, one)),
    );
    // `behind` is empty if the client has seen changes from an origin replica for which this replica has no position.
    const key = JSON.stringify(
      behind.length > 0 ? behind : seen.map(({ replicaId }) => replicaId.slice(0, 128)),
    );
    const sinceMs = this.#behindSinceMs.get(key) ?? nowMs;
    if (this.#behindSinceMs.size >= MAX_REMEMBERED) this.#behindSinceMs.clear();
    this.#behindSinceMs.set(key, sinceMs);
    // Stop waiting for changes that only a failed replica has. Otherwise the client would get no newer changes.
    const silentMs =
      behind.length === 0
        ? 0
        : Math.min(...behind.map(({ replicaId }) => replica.silentMsOf(replicaId)));
    const isLost =
      replica.knowledge.canDenyExistence &&
      Math.max(nowMs - sinceMs, silentMs) >= LOST_CHANGES_TIMEOUT_MS;
    return isLost ? undefined : keepYourLists("lacks changes that the client has seen");
  }
}

function keepYourLists(why: string): MeshError {
  const message = `this replica ${why}; keep your endpoint lists, and try another replica`;
  return new MeshError("NOT_SYNCED", message, { retryAfterMs: 1_000 });
}
