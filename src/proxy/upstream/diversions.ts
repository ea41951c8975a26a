import { LONGEST_EJECTION_MS } from "../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import { isEjectedForRequests, type ServiceHealth } from "../health/core/service-health.ts";
import type { BackupMoves } from "./backup-moves.ts";
import type { EndpointBalancer } from "./endpoint-choice.ts";
import type { ServiceSettings } from "./service-settings.ts";

/** A younger connection is not closed, because it may serve a single request, and end by itself. */
const GRACE_MS = 1_000;

/** Keeps a log line short when many primaries have failed. */
const MAX_NAMED = 3;

const REASON = "the instance is a backup, and its primary is being used again";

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
  /** The instances whose requests began the current move. */
  #subset: LabelSubset | undefined;
  #isFallback = false;
  /** For each connection, the instances that it would have used. */
  readonly #connections = new Map<DivertedConnection, LabelSubset | undefined>();
  #provokedAtMs = Number.NEGATIVE_INFINITY;

  constructor(service: Service) {
    this.#service = service;
  }

  /** Whether the service's requests currently go to another backend of a Route. */
  get isAtFallback(): boolean {
    return this.#isFallback && this.#service.moves.isAtBackup;
  }

  /**
   * Records that a request for `subset` goes to a backup or a fallback.
   * @param fallback the name of the Route's backend; `undefined` for a backup instance
   */
  began(
    subset: LabelSubset | undefined,
    load: EndpointLoad,
    fallback: string | undefined,
    nowMs: number,
  ): void {
    const { moves } = this.#service;
    const choice = this.#service.choiceOf(subset);
    this.#isFallback = fallback !== undefined;
    if (!moves.isAtBackup && !choice.isAtPrimaries) {
      this.#subset = subset;
      const to = fallback ? `the fallback ${fallback}` : `the backup ${load.endpoint.id}`;
      moves.left(to, evidenceAgainst(choice), nowMs);
    }
  }

  /**
   * Follows a connection that has to return. After a refusal or a failed health check, the backup may have been
   * promoted, so `closeConnectionsOn` decides.
   */
  add(connection: DivertedConnection, subset: LabelSubset | undefined): void {
    const { health, settings } = this.#service;
    const isGuess = this.#service.choiceOf(subset).ejected.some((load) => health.isGuess(load));
    if (isGuess || settings.closeConnectionsOn?.includes("failback"))
      this.#connections.set(connection, subset);
  }

  delete(connection: DivertedConnection): void {
    this.#connections.delete(connection);
  }

  review(nowMs: number): void {
    const service = this.#service;
    if (service.moves.isAtBackup) {
      const choice = service.choiceOf(this.#subset);
      if (choice.isAtPrimaries) service.moves.returned(evidenceFor(choice, service.health), nowMs);
    }
    for (const [connection, subset] of this.#connections) {
      if (nowMs - connection.beganAtMs < GRACE_MS) continue;
      const choice = service.choiceOf(subset);
      if (choice.isAtPrimaries || this.#provokesTrial(choice, nowMs)) {
        this.delete(connection);
        connection.close(REASON);
      }
    }
  }

  /** Whether to close one connection, so that its client's next connection tests a primary that gets no other trial. */
  #provokesTrial({ ejected }: EndpointBalancer, nowMs: number): boolean {
    if (nowMs - this.#provokedAtMs < LONGEST_EJECTION_MS) return false;
    const isUntried = ejected.some(
      (load) => isEjectedForRequests(load) && nowMs - load.health.triedAtMs >= LONGEST_EJECTION_MS,
    );
    if (!isUntried) return false;
    this.#provokedAtMs = nowMs;
    this.#service.health.requestTrial();
    return true;
  }
}

function evidenceAgainst({ primaries }: EndpointBalancer): string {
  const flaws = primaries.flatMap(({ endpoint: { id, state, weight }, ejection }) => {
    if (state === "unhealthy" || state === "draining") return `${id} is ${state}`;
    if (weight === 0) return `${id} has weight 0`;
    return ejection === undefined ? [] : `${id}: ${ejection.why}`;
  });
  const more = flaws.length > MAX_NAMED ? `; and ${flaws.length - MAX_NAMED} more` : "";
  return flaws.slice(0, MAX_NAMED).join("; ") + more || "no primary is available";
}

function evidenceFor({ candidates: [first] }: EndpointBalancer, health: ServiceHealth): string {
  const id = first?.endpoint.id;
  if (!health.isEnabled) return `${id} is registered as healthy, and the Policy turns ejection off`;
  const hasAnswered = first !== undefined && first.answeredAtMs > first.failedAtMs;
  return hasAnswered ? `${id} responds` : `${id} is registered as healthy, and is not ejected`;
}
