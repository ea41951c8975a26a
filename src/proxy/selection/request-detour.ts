import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AttemptResult } from "../health/core/attempt-result.ts";
import type { BackupResult } from "../health/core/backup-record.ts";
import { Detour, type WatchedAttempt } from "../health/core/detour.ts";
import type { OperationRecord } from "../health/core/operation-record.ts";
import type { OutboundRequest } from "../health/core/request-kind.ts";
import type { EndpointBalancer } from "../upstream/endpoint-choice.ts";

/** One request's part in the `Detour` of a backend that has a backup, a fallback or a standby group. */
export class RequestDetour {
  readonly balancer: EndpointBalancer;
  /** Whether the request avoids the primaries. */
  isDiverted = false;
  /** Whether the detour has decided where the request goes. */
  #isPlanned = false;
  readonly #detour: Detour;
  readonly #operation: OperationRecord;

  constructor(balancer: EndpointBalancer, request: OutboundRequest) {
    this.balancer = balancer;
    balancer.detour ??= new Detour();
    this.#detour = balancer.detour;
    this.#operation = this.#detour.operationOf(request);
  }

  /** Whether the request goes to another place than the backend's other requests. */
  get keepsSessionAway(): boolean {
    return this.isDiverted !== (this.#isPlanned && this.#detour.movesAll);
  }

  /** Whether a failure of the request at a primary is already known, and is no reason to eject that primary. */
  get isTrial(): boolean {
    return this.#isPlanned && this.#operation.failures > 0 && this.#operation.atBackup.isServing;
  }

  /** Whether there is evidence to act on. If ejections or health checks have moved the traffic, they also decide on the trials. */
  isDue(nowMs: number): boolean {
    this.#detour.review(nowMs);
    return this.#detour.isProven && this.balancer.hasUsablePrimary;
  }

  diverts(isRepeatable: boolean, nowMs: number): boolean {
    this.#isPlanned = true;
    return this.#detour.diverts(this.#operation, isRepeatable, nowMs);
  }

  repeats(nowMs: number): boolean {
    const primaries = this.balancer.candidates.length;
    return !this.isDiverted && this.#detour.repeats(this.#operation, primaries, nowMs);
  }

  /** Whether an attempt shows how the primaries do. The failures of one that its peers have replaced do not. */
  watches(balancer: EndpointBalancer, load: EndpointLoad): boolean {
    return (
      balancer === this.balancer &&
      load.endpoint.priority === balancer.primaryPriority &&
      (load.ejection === undefined ||
        !balancer.hasUsablePrimary ||
        balancer.candidates.includes(load))
    );
  }

  began(attempt: WatchedAttempt): void {
    this.#detour.began(attempt, this.#operation);
  }

  /** @returns whether the attempt has ended a move */
  ended(attempt: WatchedAttempt, result: AttemptResult, nowMs: number): boolean {
    const wasProven = this.#detour.isProven;
    this.#detour.ended(attempt, result, nowMs);
    return wasProven && !this.#detour.isProven;
  }

  backupAnswered(result: BackupResult, nowMs: number): void {
    if (this.isDiverted) this.#detour.backupAnswered(this.#operation, result, nowMs);
  }
}
