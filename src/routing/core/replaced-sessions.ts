import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import { hasLabels } from "./label-subset.ts";
import type { RolloutTraffic } from "./route-spec.ts";

type Instance = Pick<Endpoint, "id" | "metadata">;

/** The end time for an instance that still has a traffic share, and whose drain period has therefore not begun. */
const HAS_SHARE = Number.POSITIVE_INFINITY;

/**
 * Applies `sessionDrain` to the instances of one service whose version a rollout replaces. The period begins when an instance
 * loses its share. A version that is rolled back or aborted gets no period, because its users must leave it at once.
 */
export class RolloutSessionDrain {
  /** The end of each instance's drain period on the monotonic clock, by instance id. */
  #endsMs = new Map<string, number>();

  /** Updates the drain periods. Call this after each change of the rollout or of the instances. */
  follow(
    rollout: RolloutTraffic,
    instances: readonly Instance[],
    sessionDrainMs: number,
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
  ): void {
    const { to, percent, retired = [], changedAtMs = wallMs } = rollout;
    const former = this.#endsMs;
    this.#endsMs = new Map();
    for (const { id, metadata } of instances) {
      const isNew = hasLabels(metadata, to);
      const isRetired = retired.some((labels) => hasLabels(metadata, labels));
      if (isNew && isRetired) continue;
      const knownMs = former.get(id);
      if (isNew || (!isRetired && percent !== 100)) this.#endsMs.set(id, HAS_SHARE);
      else if (knownMs !== undefined)
        this.#endsMs.set(id, Math.min(knownMs, nowMs + sessionDrainMs));
      else if (!isRetired || wasReplacedLast(rollout, metadata)) {
        // This process did not see when the instance lost its traffic share, so use the rollout's stored change time.
        this.#endsMs.set(id, nowMs + sessionDrainMs - Math.max(0, wallMs - changedAtMs));
      }
    }
  }

  /** Whether an instance has lost its traffic share but may still serve its existing sessions. */
  keepsSessions(id: string, nowMs: number): boolean {
    const endMs = this.#endsMs.get(id) ?? nowMs;
    return endMs !== HAS_SHARE && endMs > nowMs;
  }

  /** When the next session drain period ends; `undefined` if none is running. */
  nextEndMs(nowMs: number): number | undefined {
    let nextMs = HAS_SHARE;
    for (const endMs of this.#endsMs.values()) if (endMs > nowMs) nextMs = Math.min(nextMs, endMs);
    return nextMs === HAS_SHARE ? undefined : nextMs;
  }
}

function wasReplacedLast({ state, retired }: RolloutTraffic, metadata: Metadata): boolean {
  const last = retired?.at(-1);
  return state === "promoted" && last !== undefined && hasLabels(metadata, last);
}
