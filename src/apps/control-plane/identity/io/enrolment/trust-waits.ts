import { addToCount } from "../../../../../shared/core/event-counter.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { waitForEvent } from "../../../../../shared/timing/wait-for-event.ts";
import type { SharedAuthority } from "../state/shared-authority.ts";
import type { MemberVerifier } from "./members.ts";

/** The long-poll timeout, which is below the idle timeouts of common load balancers. */
const WAIT_MS = 25_000;

/** The limit on concurrent long polls per holder. Several programs on one machine may share an identity. */
const MAX_A_HOLDER = 256;

/** Keeps members' long polls open until the trust data changes. */
export class TrustLongPolls {
  readonly #members: MemberVerifier;
  readonly #clock: Clock;
  readonly #waiting = new Map<() => void, number>();
  readonly #counts = new Map<string, number>();

  constructor(shared: SharedAuthority, members: MemberVerifier, clock: Clock) {
    this.#members = members;
    this.#clock = clock;
    let formerRegions = JSON.stringify(members.trust.regions);
    shared.onChange(() => {
      const { version } = members.trust;
      // Another region's revocations arrive without a new version while they cannot be stored.
      const regions = JSON.stringify(members.trust.regions);
      const hasRegionNews = regions !== formerRegions;
      formerRegions = regions;
      for (const [end, known] of this.#waiting) if (known < version || hasRegionNews) end();
    });
  }

  /** Resolves when the trust version exceeds `known`, when a region changes, or after a timeout. @throws MeshError LIMIT_REACHED */
  async newerThan(known: number, holder: string, signal: AbortSignal): Promise<void> {
    if (known < this.#members.trust.version || signal.aborted) return;
    if ((this.#counts.get(holder) ?? 0) >= MAX_A_HOLDER)
      throw new MeshError("LIMIT_REACHED", `holder ${holder} already waits ${MAX_A_HOLDER} times`);
    addToCount(this.#counts, holder, 1);
    await waitForEvent(this.#clock, WAIT_MS, (end) => {
      signal.addEventListener("abort", end);
      this.#waiting.set(end, known);
      return () => this.#waiting.delete(end);
    });
    addToCount(this.#counts, holder, -1);
  }
}
