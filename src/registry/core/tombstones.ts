import type { InstanceId, RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import { hlcAt, hlcWallMs } from "./hlc.ts";
import type { InstanceState, ProcessState } from "./instance-state.ts";
import { DEFAULT_RETENTION_MS } from "./retention.ts";
import { TableDigest } from "./table-digest.ts";

/** Bounds the tombstones' memory to about 30 MB. */
export const MAX_TOMBSTONES = 100_000;

/**
 * The separate limit on tombstones for registrations that no replica has seen. Any caller can create these, so they
 * must not evict real tombstones.
 */
export const MAX_UNSEEN_TOMBSTONES = 10_000;

/** Replicas compare only this share of the retention time and of the limits. The rest covers their different clocks and orders. */
const COMPARED_SHARE = 0.8;

/** The state of an ended instance, kept so that a late message or a stale copy cannot revive its processes. */
export interface Tombstone {
  readonly service: ServiceKey;
  readonly id: InstanceId;
  readonly state: InstanceState;
}

/** Stores the tombstones of ended instances for the retention time. When full, evicts the oldest tombstone. */
export class Tombstones {
  readonly #digest: TableDigest;
  readonly #retentionMs: number;
  /** Most ids have no tombstone; this index avoids building a key for them. */
  readonly #countById = new Map<InstanceId, number>();
  /** Oldest first: a Map keeps the order of insertion. */
  readonly #ended = new Map<string, Tombstone>();
  readonly #unseen = new Map<string, Tombstone>();
  /** Monotonic expiry times for tombstones that look far too old, which happens only if the wall clock is wrong. */
  readonly #keptUntilMs = new WeakMap<Tombstone, number>();
  /** The lowest offsets of the wall clock from the monotonic clock, in this retention period and the one before. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #previousOffsetMs = Number.POSITIVE_INFINITY;
  #periodEndsAtMs = Number.NEGATIVE_INFINITY;

  readonly #forgotten: ((tombstone: Tombstone) => void) | undefined;

  /** @param forgotten called for each tombstone that expires or is evicted */
  constructor(
    digest: TableDigest,
    retentionMs = DEFAULT_RETENTION_MS,
    forgotten?: (tombstone: Tombstone) => void,
  ) {
    this.#forgotten = forgotten;
    this.#retentionMs = retentionMs;
    this.#digest = digest;
  }

  get size(): number {
    return this.#ended.size + this.#unseen.size;
  }

  get(service: ServiceKey, id: InstanceId): InstanceState | undefined {
    if (!this.#countById.has(id)) return undefined;
    const key = `${service}/${id}`;
    return (this.#ended.get(key) ?? this.#unseen.get(key))?.state;
  }

  find(service: ServiceKey, id: InstanceId, of: RegistrationId): ProcessState | undefined {
    return this.get(service, id)?.find(({ registrationId }) => registrationId === of);
  }

  set(service: ServiceKey, id: InstanceId, state: InstanceState): void {
    this.delete(service, id);
    const isUnseen = state.every(({ firstHlc }) => firstHlc === 0);
    const [kept, limit] = isUnseen
      ? [this.#unseen, MAX_UNSEEN_TOMBSTONES]
      : [this.#ended, MAX_TOMBSTONES];
    kept.set(`${service}/${id}`, { service, id, state });
    this.#digest.toggle(service, id, state[0]);
    this.#countById.set(id, (this.#countById.get(id) ?? 0) + 1);
    if (kept.size > limit) this.#makeRoom(kept, limit / 100);
  }

  delete(service: ServiceKey, id: InstanceId): void {
    const count = this.#countById.get(id);
    if (count === undefined) return;
    const key = `${service}/${id}`;
    const former = this.#ended.get(key) ?? this.#unseen.get(key);
    if (former === undefined) return;
    if (!this.#ended.delete(key)) this.#unseen.delete(key);
    this.#digest.toggle(service, id, former.state[0]);
    if (count > 1) this.#countById.set(id, count - 1);
    else this.#countById.delete(id);
  }

  /** Returns a time after which no replica has forgotten or evicted a tombstone. */
  keptAfterHlc(wallMs: number): number {
    const beyondShare = (kept: ReadonlyMap<string, Tombstone>, limit: number): number => {
      let surplus = kept.size - Math.floor(limit * COMPARED_SHARE);
      let last: Tombstone | undefined;
      for (const one of kept.values()) {
        if (surplus-- <= 0) break;
        last = one;
      }
      return Math.min(hlcAt(wallMs), endHlcOf(last?.state ?? []));
    };
    return Math.max(
      hlcAt(wallMs - COMPARED_SHARE * this.#retentionMs),
      beyondShare(this.#ended, MAX_TOMBSTONES),
      beyondShare(this.#unseen, MAX_UNSEEN_TOMBSTONES),
    );
  }

  /** Returns the table's checksums without the tombstones up to the given time; with all of them for 0. */
  sumsAfter(hlc: number): Int32Array {
    const digest = new TableDigest();
    digest.sums.set(this.#digest.sums);
    for (const { service, id, state } of hlc > 0 ? this.values() : [])
      if (hasEndedBy(state, hlc)) digest.toggle(service, id, state[0]);
    return digest.sums;
  }

  /**
   * Expires tombstones by their end time, so that all replicas forget them together. A forward jump of the wall clock
   * counts only after it has lasted for the retention time. Call periodically from startup.
   */
  forgetOld({ nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number }): void {
    if (nowMs >= this.#periodEndsAtMs) {
      this.#previousOffsetMs = this.#offsetMs;
      this.#offsetMs = Number.POSITIVE_INFINITY;
      this.#periodEndsAtMs = nowMs + this.#retentionMs;
    }
    this.#offsetMs = Math.min(this.#offsetMs, wallMs - nowMs);
    const passedMs = nowMs + Math.min(this.#offsetMs, this.#previousOffsetMs);
    const isOlder = ({ state }: Tombstone, ageMs: number): boolean =>
      state.every(({ end, firstHlc }) => isPast(end?.hlc ?? firstHlc, passedMs, ageMs));
    for (const tombstone of this.values()) {
      if (!isOlder(tombstone, this.#retentionMs)) continue;
      if (isOlder(tombstone, 2 * this.#retentionMs) && !this.#keptUntilMs.has(tombstone))
        this.#keptUntilMs.set(tombstone, nowMs + this.#retentionMs);
      if (nowMs >= (this.#keptUntilMs.get(tombstone) ?? nowMs)) this.#forget(tombstone);
    }
  }

  /** Evicts the oldest tombstones in a batch, because finding a Map's first entry is slow after many deletions. */
  #makeRoom(kept: ReadonlyMap<string, Tombstone>, count: number): void {
    let dropped = 0;
    for (const tombstone of kept.values()) {
      this.#forget(tombstone);
      if (++dropped >= count) return;
    }
  }

  #forget(tombstone: Tombstone): void {
    this.delete(tombstone.service, tombstone.id);
    this.#forgotten?.(tombstone);
  }

  *values(): Iterable<Tombstone> {
    yield* this.#ended.values();
    yield* this.#unseen.values();
  }
}

/** Whether the state is a tombstone from the given time or earlier. */
export function hasEndedBy(state: InstanceState, hlc: number): boolean {
  return state[0]?.attachment === undefined && endHlcOf(state) <= hlc;
}

function endHlcOf([newest]: InstanceState): number {
  return newest?.end?.hlc ?? newest?.firstHlc ?? 0;
}

/** Whether all of these processes ended longer ago than the retention time. */
export function isPastRetention(
  state: InstanceState,
  wallMs: number,
  retentionMs = DEFAULT_RETENTION_MS,
): boolean {
  return state.every(({ end }) => end !== undefined && isPast(end.hlc, wallMs, retentionMs));
}

function isPast(hlc: number, wallMs: number, retentionMs: number): boolean {
  return wallMs - hlcWallMs(hlc) > retentionMs;
}
