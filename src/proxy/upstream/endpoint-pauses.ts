import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { MAX_PAUSE_MS, PAUSE_LABEL } from "../../shared/core/restart-hold.ts";

/** The share of its timeout after which a request is sent despite a pause, because the instance may well serve it. */
const MAX_WAITING_SHARE = 2 / 3;

/** Decides whether a request waits for a paused endpoint. A pause moves no session, and activates no backup. */
export class EndpointPauses {
  /** Whether the caller's own instances are paused. Their requests in flight need further calls to finish. */
  #isCallerPaused = false;
  /** Each caller limits a pause itself, because a label stays in place during an outage of the control plane. */
  readonly #seen = new WeakMap<EndpointLoad, { readonly id: string; readonly untilMs: number }>();

  setCallerPaused(isPaused: boolean): void {
    this.#isCallerPaused = isPaused;
  }

  /** Returns how much longer a request may wait for the endpoint; 0 if the request must be sent now. */
  waitMs(load: EndpointLoad, startedAtMs: number, deadlineAtMs: number, nowMs: number): number {
    const id = load.endpoint.metadata.get(PAUSE_LABEL);
    if (id === undefined || this.#isCallerPaused) return 0;
    const known = this.#seen.get(load);
    const pause = known?.id === id ? known : { id, untilMs: nowMs + MAX_PAUSE_MS };
    this.#seen.set(load, pause);
    const latestMs = startedAtMs + MAX_WAITING_SHARE * (deadlineAtMs - startedAtMs);
    return Math.max(0, Math.min(pause.untilMs, latestMs) - nowMs);
  }
}
