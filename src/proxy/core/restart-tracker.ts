import type { Endpoint } from "../../shared/core/endpoint.ts";
import { restartHoldMsOf } from "../../shared/core/restart-hold.ts";

interface Restart {
  readonly endpoint: Endpoint;
  readonly untilMs: number;
  isOverdue: boolean;
}

/** Tracks the endpoints of one service that have announced a restart, and decides whether requests wait for them. */
export class RestartTracker {
  /** The restarts of the listed endpoints, by registration id. */
  #listed: Map<string, Restart> | undefined;
  /** The restart for which requests wait. It outlasts the registration, which ends before the replacement starts. */
  #awaited: Restart | undefined;

  /** The endpoint whose replacement requests wait for; `undefined` if requests do not wait. */
  get awaited(): Endpoint | undefined {
    return this.#awaited?.endpoint;
  }

  get hasAnnouncements(): boolean {
    return this.#listed !== undefined;
  }

  /** Whether the endpoint is about to stop, so that it must not be used even as a last resort. */
  isStopping({ registrationId }: Endpoint): boolean {
    return this.#listed?.get(registrationId)?.isOverdue === false;
  }

  /** Reads the announcements in a new endpoint list. A repeated announcement does not extend its hold. */
  update(endpoints: readonly Endpoint[], nowMs: number): void {
    const former = this.#listed;
    this.#listed = undefined;
    for (const endpoint of endpoints) {
      const holdMs = restartHoldMsOf(endpoint);
      if (holdMs === 0) continue;
      const known = former?.get(endpoint.registrationId);
      this.#listed ??= new Map();
      this.#listed.set(
        endpoint.registrationId,
        known ?? { endpoint, untilMs: nowMs + holdMs, isOverdue: false },
      );
    }
  }

  /** Starts or ends the hold. Call it whenever the service's candidates have been selected. */
  selected(hasCandidates: boolean): void {
    if (hasCandidates) {
      this.#awaited = undefined;
      return;
    }
    for (const restart of this.#listed?.values() ?? []) {
      const endsLater = this.#awaited === undefined || restart.untilMs > this.#awaited.untilMs;
      if (endsLater && !restart.isOverdue) this.#awaited = restart;
    }
  }

  /** Gives up on the restarts whose time has passed. @returns whether the candidates must be selected again */
  expire(nowMs: number): boolean {
    if (this.#awaited === undefined && this.#listed === undefined) return false;
    let hasChanged = false;
    for (const restart of [this.#awaited, ...(this.#listed?.values() ?? [])]) {
      if (restart === undefined || restart.isOverdue || nowMs < restart.untilMs) continue;
      restart.isOverdue = true;
      hasChanged = true;
    }
    if (this.#awaited?.isOverdue) this.#awaited = undefined;
    return hasChanged;
  }
}
