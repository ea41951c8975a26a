import type { ServiceView } from "../core/service-view.ts";
import type { SnapshotChunkGetter } from "../core/subscription.ts";
import type { UpdateEncoder } from "../update-encoder.ts";
import { SimpleLists } from "./simple-lists.ts";
import type { StreamSubscription } from "./watcher.ts";

/** The number of cached deltas per service. Watchers are rarely at more than a few different versions. */
const MAX_CACHED_DELTAS = 16;

/** The number of cached `resumed` updates per service. Reconnecting agents are at one of a few recent versions. */
const MAX_CACHED_FORMERS = 16;

/** A delta is one message, and gRPC clients reject messages over 4 MiB by default. */
const MAX_DELTA_BYTES = 4 * 1024 * 1024;

type NoticeKind = "pending" | "resumed" | "absent";

/**
 * A service that agents watch, with the bytes that its watchers share: an update is encoded once, and
 * only when an agent needs it.
 */
export class WatchedService {
  readonly view: ServiceView;
  readonly subscribers = new Set<StreamSubscription>();
  /** Whether the streams that watch all services were added as subscribers. False while the service does not exist. */
  isJoinedByAll = false;
  /** When the watchers in simple mode that wait for a list are served next. */
  listsDueAtMs = Number.POSITIVE_INFINITY;
  readonly #encoder: UpdateEncoder;
  #deltas = new Map<number, Uint8Array | undefined>();
  readonly #notices = new Map<NoticeKind, Uint8Array>();
  readonly #formers = new Map<number, Uint8Array>();
  #snapshot: SnapshotChunkGetter | undefined;
  #record: Uint8Array | undefined;
  #lists: SimpleLists | undefined;
  #isSettled = false;

  constructor(view: ServiceView, encoder: UpdateEncoder) {
    this.view = view;
    this.#encoder = encoder;
  }

  get lists(): SimpleLists {
    this.#lists ??= new SimpleLists(this.view, this.subscribers);
    return this.#lists;
  }

  /** @param before the former version, which is the current one when only defaults changed */
  changed(before: number): void {
    this.#record = undefined;
    this.#forget();
    if (this.view.version <= before) return;
    this.#lists?.changed(before);
    // In-flight counts that agents reported during an earlier drain do not apply to this drain.
    for (const endpoint of this.view.drainedNow()) {
      for (const { watcher } of this.subscribers) watcher.forgetInFlight(this.view.key, endpoint);
    }
  }

  /** @returns `undefined` if the delta is too large, so that the watcher needs a snapshot in chunks */
  deltaFrame(fromVersion: number, settled: boolean): Uint8Array | undefined {
    this.#useSettled(settled);
    if (!this.#deltas.has(fromVersion)) {
      const frame = this.#encoder.encode(this.view.delta(fromVersion, settled));
      if (this.#deltas.size >= MAX_CACHED_DELTAS) this.#deltas.clear();
      this.#deltas.set(fromVersion, frame.length <= MAX_DELTA_BYTES ? frame : undefined);
    }
    return this.#deltas.get(fromVersion);
  }

  snapshotFrames(settled: boolean): SnapshotChunkGetter {
    this.#useSettled(settled);
    this.#snapshot ??= this.#newSnapshot(settled);
    return this.#snapshot;
  }

  #newSnapshot(settled: boolean): SnapshotChunkGetter {
    const chunks = this.view.snapshot(settled, (endpoint) => this.#encoder.sizeOf(endpoint));
    const frames: ReturnType<SnapshotChunkGetter>[] = [];
    return (chunk) => {
      const update = chunk < frames.length ? undefined : chunks.next().value;
      if (update !== undefined)
        frames.push({ bytes: this.#encoder.encode(update), isLast: update.isLastChunk });
      return frames[chunk];
    };
  }

  recordFrame(settled: boolean): Uint8Array {
    this.#useSettled(settled);
    this.#record ??= this.#encoder.encode(this.view.record(settled));
    return this.#record;
  }

  /** Encodes an update without endpoints. Cached, because thousands of reconnecting watchers need the same one. */
  noticeFrame(kind: NoticeKind, settled: boolean): Uint8Array {
    this.#useSettled(settled);
    return this.#notices.getOrInsertComputed(kind, () =>
      this.#encoder.encode(this.view.notice(kind, settled)),
    );
  }

  /** Encodes a `resumed` update for a past version; `undefined` if the version is too old. */
  formerFrame(version: number): Uint8Array | undefined {
    const known = this.#formers.get(version);
    if (known !== undefined) return known;
    const update = this.view.former(version);
    if (update === undefined) return undefined;
    if (this.#formers.size >= MAX_CACHED_FORMERS) this.#formers.clear();
    const frame = this.#encoder.encode(update);
    this.#formers.set(version, frame);
    return frame;
  }

  #useSettled(settled: boolean): void {
    if (settled === this.#isSettled) return;
    this.#isSettled = settled;
    this.#record = undefined;
    this.#forget();
  }

  #forget(): void {
    this.#snapshot = undefined;
    // Clearing even an empty Map allocates a new table, and most services have no watcher at all.
    if (this.#notices.size > 0) this.#notices.clear();
    if (this.#formers.size > 0) this.#formers.clear();
    if (this.#deltas.size > 0) this.#deltas = new Map();
  }
}
