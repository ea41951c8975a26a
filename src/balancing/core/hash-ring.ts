import { hash32, mix32 } from "../../shared/core/hash.ts";
import type { EndpointLoadLimit } from "./bounded-load.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { weightOf } from "./weights.ts";

/** Ring points per endpoint. More points give more even shares, but cost memory and time in updates. */
const POINTS = 8;

/** A point accepts a key if their combined hash is below this value: 1 in 64. More would make shares less even. */
const TAKEN_BELOW = 2 ** 32 / 64;

/** The number of positions on the ring. V8 stores integers below this value without allocating. */
const TURN = 2 ** 31;

/** The seed for a second hash of each id, so that two ids whose first hashes collide still both get keys. */
const PLACE_SEED = 0x2545f491;

/** Added to the key on each lap of the ring, so that different points accept the key. Any odd number works. */
const NEXT_TURN = 0x9e3779b9;

/** The maximum number of overloaded endpoints that a search skips before it stops. */
const MAX_PASSED = 64;

export class BestScoredEndpoint {
  load: EndpointLoad | undefined;
  /** The lowest score. Stored in an array, because V8 would allocate a number that a method returns. */
  readonly score = new Float64Array(1);

  reset(): void {
    this.load = undefined;
    this.score[0] = Number.POSITIVE_INFINITY;
  }

  offer(load: EndpointLoad, score: number): void {
    const least = this.score[0] ?? 0;
    if (score > least) return;
    // Break ties by id, so that all agents pick the same endpoint.
    if (score === least && (this.load?.endpoint.id ?? "") < load.endpoint.id) return;
    this.load = load;
    this.score[0] = score;
  }
}

/**
 * Scores endpoints for a key, identically on every agent. Each endpoint has points on a ring. A search walks the ring
 * from the key's position, and a hash of key and point decides whether a point accepts the key. An endpoint's score is
 * the distance to its first accepting point, divided by its weight. Scores are thus independent, and finding the lowest
 * is O(1).
 */
export class HashRing {
  readonly #loads: readonly EndpointLoad[];
  /** The highest weight, which bounds how far a search must walk to find a better score. */
  readonly #maxWeight: number;
  /** The ring positions of the points, ascending. */
  readonly #places: Uint32Array<ArrayBuffer>;
  /** One hash per point. The hash is mixed with a key to decide whether the point accepts that key. */
  readonly #marks: Uint32Array<ArrayBuffer>;
  /** The points in ring order, as indexes into the result of `hashesOf`. */
  readonly #points: Uint32Array<ArrayBuffer>;
  /** For each segment of the ring, the index of its first point. */
  readonly #parts: Uint32Array<ArrayBuffer>;
  /** The right shift that converts a ring position to its segment index. */
  readonly #shift: number;

  /** @param loads at least one endpoint; similar weights work best */
  constructor(loads: readonly EndpointLoad[]) {
    const ids = loads.map(({ endpoint }) => endpoint.id);
    const places = hashesOf(ids, PLACE_SEED, 1);
    this.#loads = loads;
    this.#maxWeight = loads.reduce((most, load) => Math.max(most, weightOf(load)), 0);
    this.#shift = Math.max(0, Math.clz32(places.length) - 1);
    this.#parts = partsOf(places, this.#shift);
    this.#points = orderOf(places, this.#parts, this.#shift, ids);
    this.#places = inOrder(places, this.#points);
    this.#marks = inOrder(hashesOf(ids, 0, 0), this.#points);
  }

  /** Updates `best` if this ring has an endpoint that scores lower and is below its load limit. */
  search(key: number, best: BestScoredEndpoint, bound: EndpointLoadLimit | undefined): void {
    const start = mix32(key ^ PLACE_SEED) >>> 1;
    let turnKey = key | 0;
    let turns = 0;
    let next = this.#indexOf(start);
    for (let passed = 0; passed <= MAX_PASSED;) {
      const farthest = start + (best.score[0] ?? 0) * this.#maxWeight - turns * TURN;
      const isTurn = farthest >= TURN;
      const end = isTurn ? this.#marks.length : this.#endOf(Math.max(0, farthest) | 0);
      const index = this.#takenAt(turnKey, next, end);
      if (index < 0) {
        if (!isTurn) return;
        turnKey = (turnKey + NEXT_TURN) | 0;
        turns += 1;
        next = 0;
        continue;
      }
      next = index + 1;
      const load = this.#loads[ownerOf(this.#points[index] ?? 0)] as EndpointLoad;
      if (bound?.isFull(load)) {
        passed += 1;
        best.load ??= load;
      } else {
        const distance = (this.#places[index] ?? 0) - start + turns * TURN;
        best.offer(load, distance / weightOf(load));
      }
    }
  }

  /** Returns the index of the first point in the range that accepts the key, or -1. */
  #takenAt(key: number, from: number, end: number): number {
    for (let i = from; i < end; i++) {
      if (mix32(key ^ (this.#marks[i] ?? 0)) < TAKEN_BELOW) return i;
    }
    return -1;
  }

  /** Returns the index of the first point at or after a ring position. */
  #indexOf(place: number): number {
    let index = this.#parts[place >>> this.#shift] ?? 0;
    while (index < this.#places.length && (this.#places[index] ?? 0) < place) index += 1;
    return index;
  }

  /** Returns the index after the last point of the segment that contains the position. */
  #endOf(place: number): number {
    return this.#parts[(place >>> this.#shift) + 1] ?? 0;
  }
}

function ownerOf(point: number): number {
  return Math.floor(point / POINTS);
}

/** Returns one hash per point, in the order of the ids. @param shift the number of low bits to drop */
function hashesOf(ids: readonly string[], seed: number, shift: number): Uint32Array<ArrayBuffer> {
  const hashes = new Uint32Array(ids.length * POINTS);
  let point = 0;
  for (const id of ids) {
    let hash = hash32(id, seed);
    for (let i = 0; i < POINTS; i++) {
      hashes[point++] = hash >>> shift;
      hash = mix32(hash + 1);
    }
  }
  return hashes;
}

/** Counts the points that precede each segment of the ring. There are about as many segments as points. */
function partsOf(places: Uint32Array<ArrayBuffer>, shift: number): Uint32Array<ArrayBuffer> {
  const parts = new Uint32Array(TURN / 2 ** shift + 1);
  for (let point = 0; point < places.length; point++) {
    const after = ((places[point] ?? 0) >>> shift) + 1;
    parts[after] = (parts[after] ?? 0) + 1;
  }
  for (let part = 1; part < parts.length; part++) {
    parts[part] = (parts[part] ?? 0) + (parts[part - 1] ?? 0);
  }
  return parts;
}

function inOrder(
  hashes: Uint32Array<ArrayBuffer>,
  order: Uint32Array<ArrayBuffer>,
): Uint32Array<ArrayBuffer> {
  const ordered = new Uint32Array(order.length);
  for (let i = 0; i < order.length; i++) ordered[i] = hashes[order[i] ?? 0] ?? 0;
  return ordered;
}

/** Sorts the points by position, then by id so that all agents agree. O(n), because positions are uniform. */
function orderOf(
  places: Uint32Array<ArrayBuffer>,
  parts: Uint32Array<ArrayBuffer>,
  shift: number,
  ids: readonly string[],
): Uint32Array<ArrayBuffer> {
  const idOf = (point: number): string => ids[ownerOf(point)] ?? "";
  const order = new Uint32Array(places.length);
  const ends = parts.slice();
  for (let point = 0; point < places.length; point++) {
    const place = places[point] ?? 0;
    const part = place >>> shift;
    const first = parts[part] ?? 0;
    let i = ends[part] ?? 0;
    ends[part] = i + 1;
    for (; i > first; i--) {
      const before = order[i - 1] ?? 0;
      const placeBefore = places[before] ?? 0;
      if (placeBefore < place || (placeBefore === place && idOf(before) <= idOf(point))) break;
      order[i] = before;
    }
    order[i] = point;
  }
  return order;
}
