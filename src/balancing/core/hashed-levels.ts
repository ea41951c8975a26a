import { mix32 } from "../../shared/core/hash.ts";
import type { PriorityLevel } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { RendezvousPolicy } from "./rendezvous.ts";
import { weightOf } from "./weights.ts";

/** Makes the choice of a level independent of the choice of an endpoint within the level. */
const LEVEL_SALT = 0x5bd1e995;

const NO_RANDOM = (): number => 0;

/** Divides hash keys between priority levels, so that backups get only the keys of failing endpoints. */
export class HashLevelSelector {
  /** Maps keys to the endpoints of the first level, including the failing endpoints. */
  readonly #owners = new RendezvousPolicy();
  #failing: ReadonlySet<EndpointLoad | undefined> = new Set();
  /** The share of keys that map to a working endpoint; 0 if the first level lacks the capacity for those keys. */
  #keptShare = 0;

  update([first, second]: readonly PriorityLevel[]): void {
    this.#keptShare = 0;
    if (first?.failing === undefined || second === undefined) return;
    const all = [...first.loads, ...first.failing];
    const keptShare = weightOfAll(first.loads) / weightOfAll(all);
    if (keptShare > first.share) return;
    this.#keptShare = keptShare;
    this.#failing = new Set(first.failing);
    this.#owners.update(all);
  }

  /** Maps a key to a number from 0 to 1, which selects a level by cumulative share. */
  ticketOf(key: number): number {
    const kept = this.#keptShare;
    if (kept > 0 && !this.#failing.has(this.#owners.pick(0, NO_RANDOM, key))) return 0;
    return kept + ((1 - kept) * mix32(key ^ LEVEL_SALT)) / 2 ** 32;
  }
}

function weightOfAll(loads: readonly EndpointLoad[]): number {
  return loads.reduce((sum, load) => sum + weightOf(load), 0);
}
