import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { HARMFUL_RISE } from "../../../balancing/core/outlier-evidence.ts";
import { MOMENT_MS } from "./failure-run.ts";

const LASTING_MS = 2 * MOMENT_MS;

/** Decides whether the remaining primaries cannot take the load of the ejected ones, so that backups have to help. */
export class PeerOverload {
  #strainedSinceMs = Number.POSITIVE_INFINITY;
  #overloadedAtMs = Number.NEGATIVE_INFINITY;

  /**
   * The result stays `true` for a while, because the backups' help hides the overload.
   * @param usable the service's usable endpoints, with those that receive requests first
   */
  review(usable: readonly EndpointLoad[], nowMs: number): boolean {
    const priority = usable[0]?.endpoint.priority;
    const areStrained = usable.every(
      (load) => load.endpoint.priority !== priority || isStrained(load, nowMs),
    );
    if (!areStrained) this.#strainedSinceMs = Number.POSITIVE_INFINITY;
    else this.#strainedSinceMs = Math.min(this.#strainedSinceMs, nowMs);
    if (nowMs - this.#strainedSinceMs >= LASTING_MS) this.#overloadedAtMs = nowMs;
    return nowMs - this.#overloadedAtMs < LONGEST_EJECTION_MS;
  }
}

function isStrained({ successRate, failedAtMs, shedAtMs }: EndpointLoad, nowMs: number): boolean {
  const isFailing = 1 - successRate > HARMFUL_RISE && nowMs - failedAtMs < MOMENT_MS;
  return isFailing || nowMs - shedAtMs < MOMENT_MS;
}
