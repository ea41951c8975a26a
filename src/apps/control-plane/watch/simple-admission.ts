import { MeshError } from "../../../core/model/mesh-error.ts";
import { isBefore, type OriginPosition } from "../../../core/model/version-vector.ts";
import { GIVE_UP_MS } from "./deferred-subscriptions.ts";

/** Far more than the combinations of origins that can lag at one time. */
const MAX_REMEMBERED = 1_000;

/** What a replica knows of its own state. */
export interface ReplicaFreshness {
  /** Whether it has known all instances at some time since its start. */
  readonly hasKnownAll: boolean;
  /** Whether it has every change that the client has seen. */
  readonly isCaughtUp: boolean;
  /** Whether it is settled, and not partitioned from the cluster. */
  readonly isComplete: boolean;
  readonly positions: readonly OriginPosition[];
  /** How long another replica has not been heard; 0 for an unknown one. */
  readonly silentMsOf: (replicaId: string) => number;
}

/** Decides whether a replica's lists may replace those that a client in simple mode received elsewhere. */
export class SimpleAdmission {
  /** When this replica was first found behind at these positions. A refused stream ends, so the stream cannot keep this time. */
  readonly #behindSinceMs = new Map<string, number>();

  /** @returns `undefined` if the client may receive lists */
  refusal(
    seen: readonly OriginPosition[],
    replica: ReplicaFreshness,
    nowMs: number,
  ): MeshError | undefined {
    if (!replica.hasKnownAll)
      return keepYourLists("has just started, and may not know all instances");
    if (replica.isCaughtUp) return undefined;
    const behind = replica.positions.filter((own) =>
      seen.some((one) => one.replicaId === own.replicaId && isBefore(own, one)),
    );
    // Without such a position, the client has seen an origin that this replica has no position of.
    const key = JSON.stringify(
      behind.length > 0 ? behind : seen.map(({ replicaId }) => replicaId.slice(0, 128)),
    );
    const sinceMs = this.#behindSinceMs.get(key) ?? nowMs;
    if (this.#behindSinceMs.size >= MAX_REMEMBERED) this.#behindSinceMs.clear();
    this.#behindSinceMs.set(key, sinceMs);
    // The changes are stuck at a failed replica. Further waiting would keep all of the cluster's newer changes from the client.
    const silentMs =
      behind.length === 0
        ? 0
        : Math.min(...behind.map(({ replicaId }) => replica.silentMsOf(replicaId)));
    const isLost = replica.isComplete && Math.max(nowMs - sinceMs, silentMs) >= GIVE_UP_MS;
    return isLost ? undefined : keepYourLists("lacks changes that the client has seen");
  }
}

function keepYourLists(why: string): MeshError {
  const message = `this replica ${why}; keep your endpoint lists, and try another replica`;
  return new MeshError("NOT_SYNCED", message, { retryAfterMs: 1_000 });
}
