import { mix32 } from "../model/hash.ts";
import type { Level } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { Rendezvous } from "./rendezvous.ts";
import { weightOf } from "./weights.ts";

/** Makes the choice of a level independent of the choice within it. */
const LEVEL_SALT = 0x5bd1e995;

const NO_RANDOM = (): number => 0;

/** Divides hash keys between levels, so that backups get only keys whose own endpoint fails. */
export class HashedLevels {
  /** Of the first level, including the endpoints that fail. */
  readonly #owners = new Rendezvous();
  #failing: ReadonlySet<EndpointLoad | undefined> = new Set();
  /** The share of all keys whose own endpoint works. It is 0 if the first level cannot keep all of them. */
  #keptShare = 0;

  update([first, second]: readonly Level[]): void {
    this.#keptShare = 0;
    if (first?.failing === undefined || second === undefined) return;
    const all = [...first.loads, ...first.failing];
    const keptShare = weightOfAll(first.loads) / weightOfAll(all);
    if (keptShare > first.share) return;
    this.#keptShare = keptShare;
    this.#failing = new Set(first.failing);
    this.#owners.update(all);
  }

  /** The place of a key among the shares of the levels, from 0 to 1. */
  ticketOf(key: number): number {
    const kept = this.#keptShare;
    if (kept > 0 && !this.#failing.has(this.#owners.pick(0, NO_RANDOM, key))) return 0;
    return kept + ((1 - kept) * mix32(key ^ LEVEL_SALT)) / 2 ** 32;
  }
}

function weightOfAll(loads: readonly EndpointLoad[]): number {
  return loads.reduce((sum, load) => sum + weightOf(load), 0);
}
