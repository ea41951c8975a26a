import type { ServiceKey } from "../../shared/core/names.ts";

/**
 * Self-preservation stops expiry when many instances go silent at once, because a failure of the network or this
 * replica is more likely. Deregistrations, supersessions and reported failures always take effect.
 * Source: Netflix Eureka's self-preservation, here also per service.
 */
export interface PreservationLimits {
  readonly windowMs: number;
  /** Share of all instances that may expire within a window. */
  readonly fleetShare: number;
  /** The number of instances that may always expire, because 15 % of a small fleet would be none. */
  readonly fleetMinimum: number;
  /** Share of one service's instances that may expire within a window. */
  readonly serviceShare: number;
  /** After a scope has been frozen for this long, expiry resumes slowly, so that dead instances are eventually removed. */
  readonly thawAfterMs: number;
  /** Time between two expiries while thawing. */
  readonly thawIntervalMs: number;
  /** How long a service's last endpoint is kept after it fell silent. */
  readonly lastEndpointMs: number;
}

export const DEFAULT_PRESERVATION_LIMITS: PreservationLimits = {
  windowMs: 60_000,
  fleetShare: 0.15,
  fleetMinimum: 3,
  serviceShare: 0.5,
  thawAfterMs: 600_000,
  thawIntervalMs: 10_000,
  lastEndpointMs: 86_400_000,
};

/** A scope in which no silent instance expires: `fleet` or a service's key. */
export interface FrozenScope {
  readonly scope: string;
  readonly reason: string;
  readonly sinceMs: number;
}

export interface ScopeCount {
  /** The number of current instances, including silent instances. */
  readonly total: number;
  /** The number of instances that have been silent for at least two thirds of their lease. */
  readonly overdue: number;
}

export class SelfPreservation {
  readonly #limits: PreservationLimits;
  readonly #expiries: { atMs: number; service: ServiceKey }[] = [];
  readonly #frozen = new Map<string, FrozenScope>();
  #lastThawMs = 0;
  freezeCount = 0;

  constructor(limits: PreservationLimits = DEFAULT_PRESERVATION_LIMITS) {
    this.#limits = limits;
  }

  /** Updates the frozen scopes. Called before the expiries of a round. */
  review(fleet: ScopeCount, services: ReadonlyMap<ServiceKey, ScopeCount>, nowMs: number): void {
    this.#forgetOld(nowMs);
    for (const scope of [...this.#frozen.keys()]) {
      if (scope !== "fleet" && !services.has(scope as ServiceKey)) this.#frozen.delete(scope);
    }
    // Exclude frozen and single-instance services from the mesh-wide count: they say little about other services.
    let elsewhere = 0;
    for (const [key, count] of services) {
      this.#judge(key, this.#serviceBreach(key, count), nowMs);
      if (this.#frozen.has(key) || count.total === 1) elsewhere += count.overdue;
    }
    const { total, overdue } = fleet;
    const others = { total: total - elsewhere, overdue: overdue - elsewhere };
    this.#judge("fleet", this.#fleetBreach(others), nowMs);
  }

  /** Whether one silent instance of `service` may expire now. @param silentMs how long it has been suspect. */
  mayExpire(service: ServiceKey, isLast: boolean, silentMs: number, nowMs: number): boolean {
    if (isLast) return silentMs >= this.#limits.lastEndpointMs;
    const frozen = this.#frozen.get("fleet") ?? this.#frozen.get(service);
    if (frozen === undefined) return true;
    if (nowMs - frozen.sinceMs < this.#limits.thawAfterMs) return false;
    if (nowMs - this.#lastThawMs < this.#limits.thawIntervalMs) return false;
    this.#lastThawMs = nowMs;
    return true;
  }

  /**
   * Whether closed ports are trusted as evidence of death. False if so many are closed at once that this replica's
   * network may be at fault.
   */
  believesRefusals(fleet: ScopeCount, service: ScopeCount, key: ServiceKey): boolean {
    const isWhole = service.total > 1 && this.#serviceBreach(key, service) !== undefined;
    return !isWhole && this.#fleetBreach(fleet) === undefined;
  }

  expired(service: ServiceKey, nowMs: number): void {
    this.#expiries.push({ atMs: nowMs, service });
  }

  frozenScopes(): FrozenScope[] {
    return [...this.#frozen.values()];
  }

  #fleetBreach(fleet: ScopeCount): string | undefined {
    const { fleetShare, fleetMinimum } = this.#limits;
    const gone = this.#expiries.length;
    const budget = Math.max(fleetMinimum, (fleet.total + gone) * fleetShare);
    if (gone + fleet.overdue <= budget) return undefined;
    return `${fleet.overdue} of ${fleet.total} instances are silent and ${gone} expired in the last minute; at most ${Math.floor(budget)} may`;
  }

  #serviceBreach(key: ServiceKey, count: ScopeCount): string | undefined {
    const gone = this.#expiries.reduce((sum, { service }) => sum + (service === key ? 1 : 0), 0);
    const budget = (count.total + gone) * this.#limits.serviceShare;
    // A single instance is the service's last endpoint, which `lastEndpointMs` already protects.
    if (count.total + gone < 2 || gone + count.overdue <= budget) return undefined;
    return `${count.overdue} of ${count.total} instances of ${key} are silent and ${gone} expired in the last minute; at most ${Math.floor(budget)} may`;
  }

  #judge(scope: string, breach: string | undefined, nowMs: number): void {
    const known = this.#frozen.get(scope);
    if (breach === undefined) this.#frozen.delete(scope);
    else if (known === undefined) {
      this.freezeCount++;
      this.#frozen.set(scope, { scope, reason: breach, sinceMs: nowMs });
    }
  }

  #forgetOld(nowMs: number): void {
    const firstKept = this.#expiries.findIndex(({ atMs }) => nowMs - atMs < this.#limits.windowMs);
    this.#expiries.splice(0, firstKept === -1 ? this.#expiries.length : firstKept);
  }
}
