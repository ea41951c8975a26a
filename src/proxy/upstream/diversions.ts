import { LONGEST_EJECTION_MS } from "../../balancing/core/ejection-time.ts";
import { needsTrial } from "../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AvoidanceReason } from "../../balancing/core/reason.ts";
import { FAILBACK_REASON } from "../../balancing/core/unwanted-connections.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import type { Detour } from "../health/core/detour.ts";
import type { ServiceHealth } from "../health/core/service-health.ts";
import { REQUESTS_PER_TRIAL } from "../health/core/trials.ts";
import type { BackupMoves } from "./backup-moves.ts";
import type { EndpointBalancer } from "./endpoint-choice.ts";
import type { ServiceSettings } from "./service-settings.ts";

/** A younger connection is not closed, because it may serve a single request, and end by itself. */
const GRACE_MS = 1_000;

/** If no trial follows a close within this time, the connection was probably idle, and the next one is closed. */
const RECONNECT_MS = 2_000;

/** Keeps a log line short when many primaries have failed. */
const MAX_NAMED = 3;

/** After this long without a registered primary, the backups count as the primaries, as they would at a new agent. */
const PROMOTION_MS = 600_000;

/** A request's way to a backup or a fallback. */
export interface Diversion {
  /** The instances that the request would have used. */
  readonly subset: LabelSubset | undefined;
  /** Such as `the backup standby-1`. */
  readonly to: string;
  readonly isFallback: boolean;
  /** The fallback's name, or the backup's priority. */
  readonly tier: string | number;
  /** The endpoints to which the caller's own connections have failed. */
  readonly unconnected: readonly EndpointLoad[];
  /** The rules that routed the request, and the service whose rules they were. */
  readonly route:
    | {
        readonly called: { readonly rules: ServiceRules | undefined };
        readonly rules: ServiceRules;
      }
    | undefined;
}

/** A TCP connection or WebSocket that went to a backup or a fallback. */
export interface DivertedConnection {
  readonly beganAtMs: number;
  close(why: string): void;
}

interface Service {
  readonly health: ServiceHealth;
  readonly settings: ServiceSettings;
  readonly moves: BackupMoves;
  choiceOf(subset: LabelSubset | undefined): EndpointBalancer;
}

/** Follows the traffic that has left one service's primaries: reports the move, and brings lasting clients back. */
export class Diversions {
  readonly #service: Service;
  /** The latest request of the current move. */
  #latest: Diversion | undefined;
  #latestAtMs = 0;
  readonly #reportedTiers = new Set<Diversion["tier"]>();
  #hadPrimaryAtMs = 0;
  readonly #connections = new Map<DivertedConnection, Diversion>();
  #provokedAtMs = Number.NEGATIVE_INFINITY;

  constructor(service: Service) {
    this.#service = service;
  }

  /** Whether the service's requests currently go to another backend of a Route. */
  get isAtFallback(): boolean {
    return this.#latest?.isFallback === true;
  }

  /** Explains why an endpoint that is not ejected does not get all of its requests. */
  objectionTo(load: EndpointLoad, nowMs: number): AvoidanceReason | undefined {
    const choice = this.#service.choiceOf(this.#latest?.subset);
    const { detour, candidates } = choice;
    if (detour === undefined || load.ejection) return undefined;
    const rejected = detour.failing.find(({ atBackup }) => atBackup.rejecting.has(load));
    if (rejected?.isWrite && detour.movesAll)
      return { by: "moved", why: `it rejects ${rejected.name}, so requests go to another backup` };
    if (!choice.primaries.includes(load)) return undefined;
    if (detour.movesAll) return { by: "moved", why: describe(detour) };
    if (detour.isProven) {
      const where = detour.isActive ? "; what the backup serves goes there" : "";
      return { by: "operations", why: describe(detour) + where };
    }
    const own = candidates.length > 1 ? detour.against(load, nowMs) : undefined;
    return own && { by: "operations", why: `${own.why}, so such requests prefer other primaries` };
  }

  /** Records a request that goes to a backup or a fallback. A single request's retry is no move. */
  began(diversion: Diversion, nowMs: number): void {
    const { subset, to, unconnected } = diversion;
    const choice = this.#service.choiceOf(subset);
    const follows = choice.hasUsablePrimary && choice.detour?.movesAll;
    const tier = follows ? `all to ${diversion.tier}` : diversion.tier;
    if (isBack(choice) && unconnected.length === 0) return;
    if (!this.#reportedTiers.has(tier)) {
      this.#service.moves.left(to, evidenceAgainst(choice, new Set(unconnected)), nowMs);
      this.#reportedTiers.add(tier);
      this.#hadPrimaryAtMs = nowMs;
    }
    this.#latest = diversion;
    this.#latestAtMs = nowMs;
  }

  add(connection: DivertedConnection, diversion: Diversion): void {
    const { ejected, detour } = this.#service.choiceOf(diversion.subset);
    if (ejected.length > 0 || detour?.isActive || this.#alwaysFailsBack)
      this.#connections.set(connection, diversion);
  }

  get #alwaysFailsBack(): boolean {
    return this.#service.settings.closeConnectionsOn?.includes("failback") === true;
  }

  delete(connection: DivertedConnection): void {
    this.#connections.delete(connection);
  }

  /** @returns the number of connections that were closed */
  review(nowMs: number): number {
    const service = this.#service;
    const why = this.#latest && this.#whyEnded(this.#latest, nowMs);
    if (why !== undefined) {
      this.#latest = undefined;
      this.#reportedTiers.clear();
      service.moves.returned(why, nowMs);
    }
    let closedCount = 0;
    for (const [connection, diversion] of this.#connections) {
      if (nowMs - connection.beganAtMs < GRACE_MS) continue;
      const choice = service.choiceOf(diversion.subset);
      // Once health checks confirm the failure, the backup may get promoted, so `closeConnectionsOn` decides.
      if (!choice.hasInstances && !this.#alwaysFailsBack) this.delete(connection);
      else if (isBack(choice) || isOutdated(diversion) || this.#provokesTrial(choice, nowMs)) {
        this.delete(connection);
        connection.close(FAILBACK_REASON);
        closedCount += 1;
      }
    }
    return closedCount;
  }

  #whyEnded(diversion: Diversion, nowMs: number): string | undefined {
    if (isOutdated(diversion)) return "the Route has changed";
    const choice = this.#service.choiceOf(diversion.subset);
    choice.detour?.review(nowMs);
    if (isBack(choice)) {
      if (choice.detour?.isProven) {
        // A backup that fails some of the requests too must not cause a report of each change.
        const isOpen =
          choice.detour.failing.some(({ atBackup }) => !atBackup.isRejecting(true)) &&
          nowMs - this.#latestAtMs < LONGEST_EJECTION_MS;
        return isOpen ? undefined : "the backup does not serve the failing operations either";
      }
      const isConnected =
        diversion.unconnected.length === 0 ||
        choice.candidates.some(({ answeredAtMs }) => answeredAtMs > this.#latestAtMs);
      return isConnected ? evidenceFor(choice, this.#service.health) : undefined;
    }
    if (diversion.isFallback || choice.primaries.length > 0) this.#hadPrimaryAtMs = nowMs;
    if (nowMs - this.#hadPrimaryAtMs < PROMOTION_MS) return undefined;
    choice.forgetPrimaries();
    this.#connections.clear();
    return "no primary has been registered for 10 minutes, so the backups now count as primaries";
  }

  /** Whether to close one connection, so that its client's next connection tests a primary that gets no other trial. */
  #provokesTrial({ ejected }: EndpointBalancer, nowMs: number): boolean {
    // Under hashing, every trial can go to the same primary, and the others then stay untried however many connections close.
    const wasTried = ejected.some(({ health }) => health.triedAtMs >= this.#provokedAtMs);
    const pauseMs = Math.max(RECONNECT_MS, wasTried ? LONGEST_EJECTION_MS / ejected.length : 0);
    if (nowMs - this.#provokedAtMs < pauseMs) return false;
    const isUntried = ejected.some(
      (load) => needsTrial(load.health) && nowMs - load.health.triedAtMs >= LONGEST_EJECTION_MS,
    );
    if (!isUntried) return false;
    this.#provokedAtMs = nowMs;
    this.#service.health.trials.requests = REQUESTS_PER_TRIAL;
    return true;
  }
}

function isBack({ isAtPrimaries, detour }: EndpointBalancer): boolean {
  return isAtPrimaries && detour?.isActive !== true;
}

/** Whether the Route that named the primaries has been replaced, so that they may never get requests again. */
function isOutdated({ route, subset, isFallback }: Diversion): boolean {
  return (isFallback || subset !== undefined) && route?.called.rules !== route?.rules;
}

function describe({ why, movesAll, failing }: Detour): string {
  if (movesAll) return `${why}; the backup serves a write, so all requests follow`;
  const rejected = failing.find(({ atBackup }) => atBackup.isRejecting());
  return rejected === undefined ? why : `${why}; the backup does not serve ${rejected.name} either`;
}

function evidenceAgainst(
  { primaries, ejected, detour }: EndpointBalancer,
  unconnected: ReadonlySet<EndpointLoad>,
): string {
  const flaws = [...new Set([...primaries, ...ejected])].flatMap((load) => {
    const { id, state, weight } = load.endpoint;
    if (state === "unhealthy" || state === "draining") return `${id} is ${state}`;
    if (weight === 0) return `${id} has weight 0`;
    if (load.ejection !== undefined) return `${id}: ${load.ejection.why}`;
    return unconnected.has(load) ? `${id}: a gRPC channel cannot connect to it` : [];
  });
  if (detour?.isActive && flaws.length < primaries.length)
    flaws.unshift(`at the primaries, ${describe(detour)}`);
  const more = flaws.length > MAX_NAMED ? `; and ${flaws.length - MAX_NAMED} more` : "";
  return flaws.slice(0, MAX_NAMED).join("; ") + more || "no primary is available";
}

function evidenceFor({ candidates: [first] }: EndpointBalancer, health: ServiceHealth): string {
  const id = first?.endpoint.id;
  const listed = first?.endpoint.external ? "is declared" : "is registered as healthy";
  if (!health.isEnabled) return `${id} ${listed}, and the Policy turns ejection off`;
  const hasAnswered = first !== undefined && first.answeredAtMs > first.failedAtMs;
  return hasAnswered ? `${id} responds` : `${id} ${listed}, and is not ejected`;
}
