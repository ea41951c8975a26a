import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AttemptResult } from "../health/core/attempt-result.ts";
import type { BackupResult } from "../health/core/backup-record.ts";
import { Detour, type WatchedAttempt } from "../health/core/detour.ts";
import { LASTING_MOMENTS } from "../health/core/failure-run.ts";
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
  readonly #own: OperationRecord;
  /** Whether the request leaves a failing primary for another, without taking its session along. */
  #leavesAlone = false;

  constructor(balancer: EndpointBalancer, request: OutboundRequest) {
    this.balancer = balancer;
    balancer.detour ??= new Detour();
    this.#detour = balancer.detour;
    ({ operation: this.#operation, own: this.#own } = this.#detour.operationOf(request));
  }

  /** Whether the request goes to another place than the backend's other requests. */
  get keepsSessionAway(): boolean {
    return this.#leavesAlone || this.isDiverted !== (this.#isPlanned && this.#detour.movesAll);
  }

  /** Whether a failure of the request at a primary is already known, and is no reason to eject that primary. */
  get isTrial(): boolean {
    return this.#isPlanned && this.#operation.failures > 0 && this.#operation.atBackup.isServing;
  }

  /** Whether there is evidence to act on. If ejections or health checks have moved the traffic, they also decide on the trials. */
  isDue(nowMs: number): boolean {
    this.#detour.review(nowMs);
    return (
      this.#detour.isProven && this.balancer.hasUsablePrimary && !this.#hasBetterPrimary(nowMs)
    );
  }

  #hasBetterPrimary(nowMs: number): boolean {
    const { balancer } = this;
    return (
      this.#operation.places.hasBetterPrimary(balancer.candidates, nowMs) && balancer.isAtPrimaries
    );
  }

  /** Whether the request should go to another primary than this one, which keeps failing its operation. */
  avoids(load: EndpointLoad, client: () => number, nowMs: number): boolean {
    const { places, servedClient, isWrite, workedAtMs } = this.#operation;
    if (servedClient === undefined || !this.#hasBetterPrimary(nowMs)) return false;
    const sinceMs = places.failsSinceMs(load, client(), nowMs);
    if (sinceMs === undefined) return false;
    // A session follows only a write, and only once another primary has served it.
    this.#leavesAlone = !isWrite || workedAtMs < sinceMs;
    return true;
  }

  /** The backups that the request should leave for others. */
  get rejectingBackups(): EndpointLoad[] {
    return this.#operation.places.rejectingBackups;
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
  watches(balancer: EndpointBalancer, load: EndpointLoad, isSessionsHome: boolean): boolean {
    return (
      balancer === this.balancer &&
      load.endpoint.priority === balancer.primaryPriority &&
      (load.ejection === undefined ||
        (isSessionsHome && load.health.state === "skipped") ||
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
    if (result === "worked" && this.#own !== this.#operation) {
      this.#own.servedClient ??= attempt.client;
      this.#own.worked((attempt.firstByteAtMs ?? nowMs) - attempt.beganAtMs, nowMs);
    }
    return wasProven && !this.#detour.isProven;
  }

  /** @param hasOther whether a backup remains besides the given ones */
  backupAnswered(
    load: EndpointLoad,
    result: BackupResult,
    hasOther: (besides: readonly EndpointLoad[]) => boolean,
    nowMs: number,
  ): void {
    if (!this.isDiverted) return;
    this.#operation.places.backupAnswered(load, result, nowMs);
    const rejecting = result === "served" ? [] : this.rejectingBackups;
    // If a few backups have rejected the operation, the others are presumed to do so too.
    const isOnlyOne =
      rejecting.length > 0 && rejecting.length < LASTING_MOMENTS && hasOther(rejecting);
    if (!isOnlyOne) this.#detour.backupAnswered(this.#operation, result, nowMs);
  }
}
