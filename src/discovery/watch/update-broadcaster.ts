import { digestsEqual } from "../../shared/core/digest.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { runInSlices } from "../../shared/timing/in-slices.ts";
import type { ServiceView } from "../core/service-view.ts";
import type { UnackedUpdate } from "../core/subscription.ts";
import type { ResumeToken } from "../core/update.ts";
import type { DiscoveryForFollowers } from "../follower.ts";
import { newestVersion } from "../service-long-polls.ts";
import type { UpdateEncoder } from "../update-encoder.ts";
import type { WatchedService } from "./watched-service.ts";
import { WatchedServiceTable } from "./watched-services.ts";
import type { StreamSubscription, Watcher } from "./watcher.ts";

/** A watcher that acknowledges nothing for this long is disconnected, which frees its memory. */
const MAX_SILENT_ACK_MS = 30_000;

/** After this many bytes, a large snapshot yields to the event loop. Encoding them takes 40 ms. */
const CHUNK_BYTES_A_TURN = 512 * 1_024;

/** The typical size of an endpoint, used to estimate a list's size for flow control. */
const USUAL_ENDPOINT_BYTES = 200;

/**
 * Sends each watcher the updates since its last version. There are no queues: a watcher under backpressure receives one
 * merged delta later.
 */
export class UpdateBroadcaster {
  readonly watchers = new Set<Watcher>();
  /** How many watchers were disconnected because they acknowledged nothing. */
  slowCount = 0;
  readonly #clock: Clock;
  readonly #discovery: DiscoveryForFollowers;
  readonly #positions: () => readonly OriginPosition[];
  readonly #services: WatchedServiceTable;
  readonly #all = new Set<Watcher>();

  constructor(
    clock: Clock,
    discovery: DiscoveryForFollowers,
    encoder: UpdateEncoder,
    positions: () => readonly OriginPosition[],
  ) {
    this.#positions = positions;
    this.#clock = clock;
    this.#discovery = discovery;
    this.#services = new WatchedServiceTable(discovery.source, encoder);
    discovery.source.listen(this);
  }

  /** Sends a change to the service's watchers, in one shared frame where possible. @returns whether it has watchers */
  changed(view: ServiceView, before: number): boolean {
    const isWatched = this.#services.get(view) || (view.exists && this.#all.size > 0);
    if (!isWatched) return false;
    const service = this.#services.hold(view);
    this.#joinAll(service);
    service.changed(before);
    const nowMs = this.#clock.nowMs();
    const canDelta = view.version > before && view.canDeltaFrom(before);
    const isComplete = this.#isComplete(view);
    let update: UnackedUpdate | undefined;
    for (const subscription of service.subscribers) {
      const { watcher } = subscription;
      const isSettled = isComplete && !watcher.isBehind;
      const isEven =
        canDelta &&
        subscription.busy === undefined &&
        subscription.sentVersion === before &&
        subscription.serviceSentVersion === view.serviceVersion &&
        subscription.lastSent === (isSettled ? "settled" : "unsettled") &&
        !watcher.isDirty(subscription);
      const frame = isEven && watcher.mayReceive && service.deltaFrame(before, isSettled);
      if (frame) {
        update ??= newUnackedUpdate(view.version, 0, frame);
        subscription.sentVersion = view.version;
        writeTrackedFrame(subscription, frame, update, nowMs);
      } else {
        watcher.markDirty(subscription);
        this.pump(watcher);
      }
    }
    this.#services.releaseIfUnused(view);
    return true;
  }

  /** Notifies watchers that this replica is complete, so agents may drop unlisted endpoints. */
  completed(): void {
    runInSlices(this.#clock, [...this.watchers], (watcher) => {
      if (this.watchers.has(watcher)) this.#settleFor(watcher);
    });
  }

  /** Answers the subscriptions that have waited for this replica's first instances; see `Step.mayBePending`. */
  restored(): void {
    for (const watcher of this.#all) {
      for (const subscription of watcher.subscriptions.values())
        if (subscription.lastSent === "nothing") requeue(watcher, subscription);
      this.pump(watcher);
    }
  }

  /** Allows settled updates to a watcher, because this replica now has all changes that its agent saw elsewhere. */
  caughtUp(watcher: Watcher): void {
    watcher.isBehind = false;
    this.#discovery.commit();
    if (this.#discovery.knowledge.canDenyExistence && this.watchers.has(watcher))
      this.#settleFor(watcher);
  }

  subscribersOf(key: ServiceKey): Iterable<StreamSubscription> {
    const view = this.#discovery.source.tableFor(key).find(key);
    return this.#services.get(view)?.subscribers ?? [];
  }

  subscribe(watcher: Watcher, key: ServiceKey, resume: ResumeToken | undefined): void {
    const known = watcher.subscriptions.get(key);
    if (known !== undefined) this.#drop(watcher, known);
    const { view, subscribers } = this.#services.holdFor(watcher, key);
    const subscription = watcher.add(view);
    subscribers.add(subscription);
    if (resume !== undefined && view.exists && !watcher.hello.simple)
      this.#resume(subscription, resume);
    watcher.markDirty(subscription);
    this.pump(watcher);
  }

  subscribeAll(watcher: Watcher): void {
    for (const { key } of this.#services.existingFor(watcher)) {
      // Leave an existing subscription alone, so that it keeps its cursor and resume token.
      if (!watcher.subscriptions.has(key)) this.subscribe(watcher, key, undefined);
    }
    this.#all.add(watcher);
    for (const subscription of [...watcher.subscriptions.values()])
      if (!watcher.isDirty(subscription)) this.#dropIfUnknown(subscription);
  }

  watchesAll(watcher: Watcher): boolean {
    return this.#all.has(watcher);
  }

  unsubscribe(watcher: Watcher, key: ServiceKey): void {
    // A watcher of all services stays subscribed, because it would otherwise miss the service's creation.
    if (this.#all.has(watcher)) return;
    const subscription = watcher.subscriptions.get(key);
    if (subscription !== undefined) this.#drop(watcher, subscription);
  }

  leave(watcher: Watcher): void {
    this.#all.delete(watcher);
    this.watchers.delete(watcher);
    for (const subscription of [...watcher.subscriptions.values()]) {
      this.#drop(watcher, subscription);
    }
  }

  /** Sends updates until the watcher's flow control stops it. Deltas, with drains and removals, go before snapshots. */
  pump(watcher: Watcher): void {
    let chunkBytes = 0;
    while (watcher.mayReceive) {
      const subscription = watcher.nextDirty();
      if (subscription === undefined) return;
      const { chunks } = subscription;
      chunkBytes += chunks?.frameAt(chunks.next - 1)?.bytes.length ?? 0;
      if (chunkBytes > CHUNK_BYTES_A_TURN)
        return void this.#clock.after(0, () => this.pump(watcher));
      const service = this.#services.hold(subscription.view);
      const isSettled = this.#isComplete(subscription.view) && !watcher.isBehind;
      const mayBePending = this.#discovery.knowledge.canServe || !this.#all.has(watcher);
      const step = { subscription, service, isSettled, mayBePending, nowMs: this.#clock.nowMs() };
      if (watcher.hello.simple ? this.#sendList(step) : sendNext(step)) continue;
      watcher.clean(subscription);
      this.#dropIfUnknown(subscription);
    }
  }

  disconnectSilentWatchers(nowMs: number): void {
    for (const watcher of this.watchers) {
      const { unackedCount, progressAtMs } = watcher;
      if (unackedCount === 0 || nowMs - progressAtMs < MAX_SILENT_ACK_MS) continue;
      this.slowCount++;
      watcher.sink.end(
        new MeshError(
          "SLOW_WATCHER",
          `agent ${watcher.hello.agentId} acknowledged none of ${unackedCount} updates for ${MAX_SILENT_ACK_MS / 1_000} s; acknowledge updates, or watch as an observer`,
          { retryAfterMs: 1_000 },
        ),
      );
    }
  }

  /** Sends the endpoint list to a watcher in simple mode. @returns false if the watcher is up to date, or is served later */
  #sendList({ subscription, service, isSettled, nowMs }: Step): boolean {
    const { watcher, view } = subscription;
    subscription.serviceSentVersion = view.serviceVersion;
    subscription.lastSent = isSettled ? "settled" : "unsettled";
    // Send no list for a service that may still exist: an empty list would claim that it has no instances.
    const isUnknown = !view.exists && !isSettled;
    if (subscription.sentVersion === newestVersion(view) || isUnknown) return false;
    const wanted = { metadata: watcher.hello.simple?.metadata, place: watcher.hello.place };
    const dueAtMs = service.lists.dueAtMs(wanted, subscription.sentVersion, nowMs);
    if (dueAtMs > nowMs && view.exists) {
      this.#sendListsAt(service, dueAtMs);
      return false;
    }
    const list = service.lists.take(wanted, subscription.sentVersion, nowMs);
    subscription.sendsList(list.version, list.endpoints);
    const bytes = USUAL_ENDPOINT_BYTES * (list.endpoints.length + list.backups.length);
    subscription.sent({ type: "endpoints", version: list.version, chunk: 0, bytes }, nowMs);
    if (watcher.sink.sendList?.(list, this.#positions()) === false) watcher.isWritable = false;
    return true;
  }

  #sendListsAt(service: WatchedService, dueAtMs: number): void {
    if (dueAtMs >= service.listsDueAtMs) return;
    service.listsDueAtMs = dueAtMs;
    this.#clock.after(Math.ceil(dueAtMs - this.#clock.nowMs()), () => {
      if (service.listsDueAtMs !== dueAtMs) return;
      service.listsDueAtMs = Number.POSITIVE_INFINITY;
      for (const subscription of [...service.subscribers]) {
        const { watcher, sentVersion, view } = subscription;
        if (!watcher.hello.simple || sentVersion === newestVersion(view)) continue;
        watcher.markDirty(subscription);
        this.pump(watcher);
      }
    });
  }

  #isComplete(view: ServiceView): boolean {
    return this.#discovery.knowledge.canDenyExistence && this.#discovery.source.isCurrent(view);
  }

  /** Moves subscriptions to the table that now has their name, and confirms the services that have become current. */
  moved(mayHaveMoved: (key: ServiceKey) => boolean): void {
    const named = this.#services.all().filter(({ view }) => mayHaveMoved(view.key));
    for (const subscription of named.flatMap(({ subscribers }) => [...subscribers])) {
      const { watcher, view } = subscription;
      if (watcher.subscriptions.get(view.key) !== subscription) continue;
      if (!this.#services.isFor(watcher, view)) this.subscribe(watcher, view.key, undefined);
      else if (subscription.lastSent !== "settled") {
        watcher.markDirty(subscription);
        this.pump(watcher);
      }
    }
  }

  #settleFor(watcher: Watcher): void {
    for (const subscription of watcher.subscriptions.values()) {
      if (subscription.lastSent !== "settled") requeue(watcher, subscription);
    }
    this.pump(watcher);
  }

  #resume(subscription: StreamSubscription, resume: ResumeToken): void {
    const { view } = subscription;
    const isOurs = resume.epoch === this.#discovery.epoch && view.canDeltaFrom(resume.version);
    if (digestsEqual(resume.digest, view.digest)) subscription.sentVersion = view.version;
    else if (isOurs && resume.version < view.version) subscription.sentVersion = resume.version;
    else if (!isOurs) this.#resumeFromElsewhere(subscription, resume);
  }

  /** Finds the version by digest, because endpoints from another replica usually match a recent local version. */
  #resumeFromElsewhere(subscription: StreamSubscription, { digest }: ResumeToken): void {
    const version = subscription.view.versionOf(digest);
    if (version === undefined) return;
    subscription.sentVersion = version;
    subscription.lastSent = "by-other-replica";
  }

  #joinAll(service: WatchedService): void {
    const { view, subscribers } = service;
    if (view.exists && !service.isJoinedByAll) {
      for (const watcher of this.#all)
        if (!watcher.subscriptions.has(view.key) && this.#services.isFor(watcher, view))
          subscribers.add(watcher.add(view));
    }
    service.isJoinedByAll = view.exists;
  }

  /**
   * Unsubscribes a watcher of all services from a service that was reported as absent. The watcher is subscribed again
   * if the service appears.
   */
  #dropIfUnknown(subscription: StreamSubscription): void {
    const { watcher, view, lastSent } = subscription;
    if (!view.exists && lastSent === "settled" && this.#all.has(watcher))
      this.#drop(watcher, subscription);
  }

  #drop(watcher: Watcher, subscription: StreamSubscription): void {
    const { view } = subscription;
    watcher.remove(subscription, this.#clock.nowMs());
    this.#services.get(view)?.subscribers.delete(subscription);
    this.#services.releaseIfUnused(view);
  }
}

interface Step {
  readonly subscription: StreamSubscription;
  readonly service: WatchedService;
  readonly isSettled: boolean;
  /** A watcher of all services takes the answer for an unknown name as the end of the list, which must be usable by then. */
  readonly mayBePending: boolean;
  readonly nowMs: number;
}

/** Sends a subscription's next message. @returns false if the subscription is already up to date */
function sendNext(step: Step): boolean {
  const { subscription } = step;
  const { view } = step.service;
  if (view.serviceVersion > Math.max(0, subscription.serviceSentVersion)) return sendRecord(step);
  subscription.serviceSentVersion = view.serviceVersion;
  if (subscription.chunks !== undefined) return sendChunk(step);
  if (subscription.sentVersion < 0) return sendFirst(step);
  if (subscription.lastSent === "by-other-replica") return sendFormer(step);
  if (view.version > subscription.sentVersion) return sendChanges(step);
  if (subscription.lastSent === "nothing")
    return sendNotice(step, view.size === 0 ? "absent" : "resumed");
  if (subscription.lastSent === "settled" || !step.isSettled) return false;
  // The agent may hold endpoints that this replica never listed, and only a snapshot removes them.
  if (subscription.trouble?.isHeld && view.size > 0) return beginSnapshot(step);
  return sendNotice(step, view.size === 0 ? "absent" : "resumed");
}

export function writeTrackedFrame(
  subscription: StreamSubscription,
  frame: Uint8Array,
  update: UnackedUpdate,
  nowMs: number,
): void {
  const { watcher } = subscription;
  subscription.sent(update, nowMs);
  if (!watcher.sink.send(frame)) watcher.isWritable = false;
}

export function newUnackedUpdate(version: number, chunk: number, frame: Uint8Array): UnackedUpdate {
  return { type: "endpoints", version, chunk, bytes: frame.length };
}

function sendRecord({ subscription, service, isSettled, nowMs }: Step): true {
  const version = service.view.serviceVersion;
  subscription.serviceSentVersion = version;
  const frame = service.recordFrame(isSettled);
  writeTrackedFrame(
    subscription,
    frame,
    { type: "service", version, chunk: 0, bytes: frame.length },
    nowMs,
  );
  return true;
}

function sendFirst(step: Step): boolean {
  const { view } = step.service;
  if (view.size > 0) return beginSnapshot(step);
  if (view.exists || step.isSettled) {
    step.subscription.sentVersion = view.version;
    return sendNotice(step, "absent");
  }
  return (
    step.subscription.lastSent === "nothing" && step.mayBePending && sendNotice(step, "pending")
  );
}

function sendChanges(step: Step): true {
  const { subscription, service, isSettled, nowMs } = step;
  const { view } = service;
  if (!view.canDeltaFrom(subscription.sentVersion)) return beginSnapshot(step);
  const frame = service.deltaFrame(subscription.sentVersion, isSettled);
  if (frame === undefined) return beginSnapshot(step);
  subscription.sentVersion = view.version;
  subscription.lastSent = isSettled ? "settled" : "unsettled";
  writeTrackedFrame(subscription, frame, newUnackedUpdate(view.version, 0, frame), nowMs);
  return true;
}

/** Tells a resuming agent which local version matches its endpoints. Later deltas build on that version. */
function sendFormer(step: Step): true {
  const { subscription, service, nowMs } = step;
  const { sentVersion } = subscription;
  const frame = service.formerFrame(sentVersion);
  if (frame === undefined) return beginSnapshot(step);
  subscription.lastSent = "unsettled";
  writeTrackedFrame(subscription, frame, newUnackedUpdate(sentVersion, 0, frame), nowMs);
  return true;
}

function sendNotice(step: Step, kind: "pending" | "resumed" | "absent"): true {
  const { subscription, service, isSettled, nowMs } = step;
  subscription.lastSent = isSettled ? "settled" : "unsettled";
  const frame = service.noticeFrame(kind, isSettled);
  writeTrackedFrame(subscription, frame, newUnackedUpdate(service.view.version, 0, frame), nowMs);
  return true;
}

function beginSnapshot(step: Step): true {
  const { subscription, service, isSettled } = step;
  subscription.lastSent = isSettled ? "settled" : "unsettled";
  const frameAt = service.snapshotFrames(isSettled);
  subscription.chunks = { frameAt, version: service.view.version, next: 0 };
  return sendChunk(step);
}

function sendChunk({ subscription, nowMs }: Step): true {
  const { chunks } = subscription;
  const frame = chunks?.frameAt(chunks.next);
  if (chunks === undefined || frame === undefined) {
    subscription.chunks = undefined;
    return true;
  }
  const chunk = chunks.next++;
  if (frame.isLast) {
    subscription.chunks = undefined;
    subscription.sentVersion = chunks.version;
  }
  writeTrackedFrame(
    subscription,
    frame.bytes,
    newUnackedUpdate(chunks.version, chunk, frame.bytes),
    nowMs,
  );
  return true;
}

/** Moves an unanswered unknown name behind the services that arrived while it waited, because it may mark the end of the list. */
function requeue(watcher: Watcher, subscription: StreamSubscription): void {
  if (subscription.lastSent === "nothing" && !subscription.view.exists) watcher.clean(subscription);
  watcher.markDirty(subscription);
}
