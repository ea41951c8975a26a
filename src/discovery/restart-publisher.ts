import type { Clock } from "../shared/timing/clock.ts";
import { RestartTracker } from "./core/restart-tracker.ts";
import type { ServiceView } from "./core/service-view.ts";

/** Every update repeats the list, so the deploy of a large service must not make it long. */
const MAX_PUBLISHED = 16;

/** Publishes the removed endpoints that await a replacement, for callers that missed the announcements. */
export class RestartPublisher {
  readonly #clock: Clock;
  readonly #onExpiry: (view: ServiceView) => void;
  readonly #services = new Map<ServiceView, { tracker: RestartTracker; cancel(): void }>();
  #isStopped = false;

  /** @param onExpiry must publish a new version of the service */
  constructor(clock: Clock, onExpiry: (view: ServiceView) => void) {
    this.#clock = clock;
    this.#onExpiry = onExpiry;
  }

  stop(): void {
    this.#isStopped = true;
    for (const { cancel } of this.#services.values()) cancel();
  }

  /** Call after the changes of a version have been applied to the view, and before they are sent. */
  update(view: ServiceView, version: number): void {
    const known = this.#services.get(view);
    if (known === undefined && !view.announcesRestart()) return;
    known?.cancel();
    const tracker = known?.tracker ?? new RestartTracker();
    const nowMs = this.#clock.nowMs();
    tracker.expire(view.exists ? nowMs : Number.POSITIVE_INFINITY);
    tracker.update(view.endpoints(), nowMs);
    const removed = tracker.awaited.filter((endpoint) => !view.lists(endpoint));
    view.setRestarting(removed.slice(-MAX_PUBLISHED), version);
    const cancel =
      removed.length === 0 || this.#isStopped
        ? () => undefined
        : this.#clock.after(Math.ceil(tracker.nextExpiryMs - nowMs), () => this.#onExpiry(view));
    if (tracker.isEmpty) this.#services.delete(view);
    else this.#services.set(view, { tracker, cancel });
  }
}
