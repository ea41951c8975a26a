import { agentRunKey } from "../core/drain-state/agent-run.ts";
import type { ReaderPlace } from "../core/reader-places.ts";
import type { ServiceView } from "../core/service-view.ts";
import { Subscription, WatcherState } from "../core/subscription.ts";
import type { WatchHello, WatchSink } from "../watch-service.ts";
import { SubscriptionTable } from "./subscription-table.ts";

export type StreamSubscription = Subscription<Watcher>;

/** One Watch stream: its subscriptions, and which of them have updates to send. */
export class Watcher extends WatcherState {
  readonly hello: WatchHello;
  readonly sink: WatchSink;
  readonly openedAtMs: number;
  /** The agent has seen newer changes than this replica has, so updates to it are marked unsettled. */
  isBehind = false;
  readonly subscriptions = new SubscriptionTable<StreamSubscription>();
  #dirty: Set<StreamSubscription> | undefined;
  /** The part of `#dirty` that needed only a delta when it was marked, so that finding one needs no search. */
  #deltas: Set<StreamSubscription> | undefined;

  constructor(hello: WatchHello, sink: WatchSink, nowMs: number) {
    super(agentRunKey(hello.agentId, hello.runId), hello.isDataPlane, nowMs);
    this.hello = hello;
    this.sink = sink;
    this.openedAtMs = nowMs;
  }

  override can(capability: string): boolean {
    return this.hello.capabilities?.includes(capability) === true;
  }

  override get place(): ReaderPlace | undefined {
    return this.hello.place;
  }

  get dirtyCount(): number {
    return this.#dirty?.size ?? 0;
  }

  add(view: ServiceView): StreamSubscription {
    const subscription = new Subscription<Watcher>(this, view);
    this.subscriptions.add(subscription);
    return subscription;
  }

  remove(subscription: StreamSubscription, nowMs: number): void {
    subscription.release(nowMs);
    this.clean(subscription);
    this.subscriptions.delete(subscription);
  }

  isDirty(subscription: StreamSubscription): boolean {
    return this.#dirty?.has(subscription) ?? false;
  }

  markDirty(subscription: StreamSubscription): void {
    this.#dirty ??= new Set();
    this.#dirty.add(subscription);
    if (!isDelta(subscription)) return;
    this.#deltas ??= new Set();
    this.#deltas.add(subscription);
  }

  clean(subscription: StreamSubscription): void {
    this.#dirty?.delete(subscription);
    this.#deltas?.delete(subscription);
    // Most watchers are up to date most of the time, and should not hold an empty Set.
    if (this.#dirty?.size !== 0) return;
    this.#dirty = undefined;
    this.#deltas = undefined;
  }

  /**
   * Returns the next subscription to update. Deltas go before snapshots, because they carry drains and removals. New
   * subscriptions keep their order, by which clients recognise the end of the list of all services.
   */
  nextDirty(): StreamSubscription | undefined {
    for (const subscription of this.#deltas ?? []) {
      if (isDelta(subscription)) return subscription;
      this.#deltas?.delete(subscription);
    }
    return this.#dirty?.values().next().value;
  }
}

function isDelta({ chunks, sentVersion }: StreamSubscription): boolean {
  return chunks === undefined && sentVersion >= 0;
}
