import { LONGEST_EJECTION_MS } from "../../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import type { OperationFailure } from "./attempt-result.ts";
import { BackupRecord, type BackupResult } from "./backup-record.ts";
import { ENOUGH } from "./failure-run.ts";
import { keepsFailing, keepsHanging, sumOf } from "./failure-totals.ts";

/** The failures of an operation at one primary since its last success there. */
interface Streak {
  failures: number;
  readonly successes: 0;
  readonly sinceMs: number;
  readonly clients: Set<number>;
  /** Until then, the primary counts as failing the operation. A request then tests it again. */
  lastsUntilMs: number;
}

/** Knows the single instances that fail one operation, so that it goes to another primary, or to another backup. */
export class OperationPlaces {
  #streaks: WeakMap<EndpointLoad, Streak> | undefined;
  #lastsUntilMs = 0;
  #backups: Map<EndpointLoad, BackupRecord> | undefined;

  worked(primary: EndpointLoad): void {
    this.#streaks?.delete(primary);
  }

  /** @param atMs when the failure began */
  failed(
    primary: EndpointLoad,
    failure: OperationFailure,
    client: number,
    atMs: number,
    nowMs: number,
  ): void {
    this.#streaks ??= new WeakMap();
    const streak = this.#streaks.get(primary) ?? {
      failures: 0,
      successes: 0,
      sinceMs: atMs,
      clients: new Set(),
      lastsUntilMs: 0,
    };
    this.#streaks.set(primary, streak);
    streak.failures += 1;
    if (streak.clients.size < ENOUGH.clients) streak.clients.add(client);
    const isLasting = failure === "silence" ? keepsHanging : keepsFailing;
    if (isLasting(sumOf([streak]), nowMs))
      this.#lastsUntilMs = streak.lastsUntilMs = nowMs + LONGEST_EJECTION_MS;
  }

  /** Whether one primary keeps failing the operation, and another has not failed it. */
  hasBetterPrimary(primaries: readonly EndpointLoad[], nowMs: number): boolean {
    return nowMs < this.#lastsUntilMs && primaries.some((one) => !this.#streaks?.has(one));
  }

  /** @returns since when the primary has kept failing the operation for this client, if it has */
  failsSinceMs(primary: EndpointLoad, client: number, nowMs: number): number | undefined {
    const streak = this.#streaks?.get(primary);
    if (streak === undefined || nowMs >= streak.lastsUntilMs) return undefined;
    const { clients, sinceMs } = streak;
    return clients.size === ENOUGH.clients || clients.has(client) ? sinceMs : undefined;
  }

  /** The backups that have rejected the operation during this move. */
  get rejectingBackups(): EndpointLoad[] {
    return [...(this.#backups ?? [])].flatMap(([load, { isRejecting }]) =>
      isRejecting ? load : [],
    );
  }

  backupAnswered(backup: EndpointLoad, result: BackupResult, nowMs: number): void {
    this.#backups ??= new Map();
    const record = this.#backups.get(backup) ?? new BackupRecord();
    this.#backups.set(backup, record);
    record.answered(result, false, nowMs);
  }

  moveEnded(): void {
    this.#backups = undefined;
  }
}
