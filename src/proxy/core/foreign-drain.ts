import { canTakeOver, type Endpoint } from "../../shared/core/endpoint.ts";
import { acceptsForeignCallers } from "../../shared/core/regions.ts";

/** The time for other regions to learn of a drain. A last instance waits this long for a further request. */
const NOTICE_MS = 2_000;

const NEVER = Number.NEGATIVE_INFINITY;

export interface DrainSituation {
  /** Whether other regions have no other usable instance of the service in this region. */
  readonly isLast: boolean;
  /** Whether the control plane may report `SAFE` as soon as nothing is in flight. */
  readonly canBeSafe: boolean;
  /** Whether a region may call the service, so that a first connection can be on its way. */
  readonly isExported?: boolean;
}

/**
 * @param endpoints all endpoints of the service, including the draining one
 * @param targets the endpoints of each failover target. A drain relies on a target only after this agent has
 * acknowledged a usable endpoint of it.
 */
export function drainSituation(
  endpoints: readonly Endpoint[],
  targets: readonly (readonly Endpoint[])[],
): DrainSituation {
  const others = endpoints.filter(canTakeOver);
  return {
    isLast: !others.some(acceptsForeignCallers),
    canBeSafe: others.length > 0 || targets.some((target) => target.some(canTakeOver)),
  };
}

/**
 * Decides whether one instance admits requests from other regions, and how many it reports as in flight. Drains never
 * wait for another region, so the instance's own agent stands in for those callers. Once `inFlight` has returned 0 in a
 * drain that can be safe, `admit` refuses every request until the drain is undone.
 */
export class ForeignDrain {
  /** The number of open connections from other regions, including idle ones. */
  connections = 0;
  #requests = 0;
  #admittedAtMs = NEVER;
  #situation: DrainSituation | undefined;
  #noticeEndsAtMs = NEVER;
  #wasLast = false;
  #isClosed = false;

  /** Call before the update is acknowledged. @param situation `undefined` while the instance is not draining */
  observe(situation: DrainSituation | undefined, nowMs: number): void {
    const former = this.#situation;
    this.#situation = situation;
    if (situation === undefined) {
      this.#isClosed = false;
      this.#wasLast = false;
      return;
    }
    // Callers need as long to learn of a last instance's replacement as to learn of a drain.
    if (former === undefined || (former.isLast && !situation.isLast))
      this.#noticeEndsAtMs = nowMs + NOTICE_MS;
    this.#wasLast ||= situation.isLast;
    this.#closeIfDue(nowMs);
  }

  /** Starts a request or a TCP connection, which `ended` must follow. @returns `false` if the caller must go elsewhere */
  admit(nowMs: number): boolean {
    this.#closeIfDue(nowMs);
    if (this.#isClosed) return false;
    this.#requests += 1;
    this.#admittedAtMs = nowMs;
    return true;
  }

  ended(): void {
    this.#requests -= 1;
  }

  /** Returns the count to report for a drain. It is at least 1 while further requests are expected. */
  inFlight(nowMs: number): number {
    if (this.#situation === undefined) return 0;
    this.#closeIfDue(nowMs);
    return Math.max(this.#requests, nowMs < this.waitsUntilMs ? 1 : 0);
  }

  /** The time until which further requests are expected. `inFlight` may drop to 0 then. */
  get waitsUntilMs(): number {
    if (this.#situation === undefined || this.#isClosed) return NEVER;
    // A caller cannot repeat a refused request with a large body, so even a caller that is still connecting gets notice.
    const hasCallers = this.connections > 0 || this.#situation.isExported;
    const forConnected = hasCallers ? this.#noticeEndsAtMs : NEVER;
    // Callers without an alternative count even between two connections.
    const forRecent = this.#wasLast ? this.#admittedAtMs + NOTICE_MS : NEVER;
    const untilMs = Math.max(forConnected, forRecent);
    return this.#situation.isLast ? untilMs : Math.min(untilMs, this.#noticeEndsAtMs);
  }

  #closeIfDue(nowMs: number): void {
    if (this.#situation?.canBeSafe !== true || nowMs < this.waitsUntilMs) return;
    this.#isClosed ||= !this.#situation.isLast || this.#requests === 0;
  }
}
