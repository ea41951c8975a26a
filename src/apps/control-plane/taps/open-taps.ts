import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { TAP_IDLE_TIMEOUT_MS } from "../../../telemetry/core/tap/tap.ts";

/** At this limit, taps cause 8,000 messages a second, given 100 agents and two polls a second. */
const MAX_TAPS = 20;

/** The minimum interval between the starts of a tap's polls. An earlier poll is delayed. */
const POLL_EVERY_MS = 500;

interface OpenTap {
  readonly target: string;
  readonly startedAtMs: number;
  isLooking: boolean;
}

/** Bounds how many taps this replica's clients have, and how often each polls. */
export class OpenTaps {
  readonly #clock: Clock;
  readonly #open = new Map<string, OpenTap>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs one poll, delayed if necessary to respect the minimum interval.
   * @param poll receives whether the tap is new or has changed its target
   * @throws MeshError LIMIT_REACHED
   */
  async runRateLimited<T>(
    tapId: string,
    target: string,
    poll: (isNew: boolean) => Promise<T>,
  ): Promise<T> {
    const nowMs = this.#clock.nowMs();
    for (const [id, { startedAtMs, isLooking }] of this.#open)
      if (!isLooking && nowMs - startedAtMs > TAP_IDLE_TIMEOUT_MS) this.#open.delete(id);
    const known = this.#open.get(tapId);
    if (known?.isLooking) throw refusal("the last look of this tap has not ended: wait for it");
    if (known === undefined && this.#open.size >= MAX_TAPS)
      throw refusal(`this replica has ${MAX_TAPS} taps already: end one, and try again in 5 s`);
    const waitMs = known === undefined ? 0 : Math.max(0, known.startedAtMs + POLL_EVERY_MS - nowMs);
    const tap = { target, startedAtMs: nowMs + waitMs, isLooking: true };
    this.#open.set(tapId, tap);
    try {
      if (waitMs > 0) await pause(this.#clock, waitMs);
      return await poll(known?.target !== target);
    } finally {
      tap.isLooking = false;
    }
  }
}

function refusal(message: string): MeshError {
  const quota = { subject: "taps", description: `${MAX_TAPS} taps a replica, one look each` };
  return new MeshError("LIMIT_REACHED", message, { quota });
}
