import type { BackupMoveReport } from "../../shared/core/backup-move.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { BackupMoves } from "../upstream/backup-moves.ts";

/** A return stays in the reports this long, so that operators can still find the evidence later. */
const KEEP_RETURN_MS = 3_600_000;

/** After this many lines in one window, the log of a flapping service waits for the next window. */
const LINES_PER_WINDOW = 6;
const LOG_WINDOW_MS = 60_000;

interface MovedService {
  readonly key: string;
  readonly moves: BackupMoves;
}

interface LogState {
  loggedCount: number;
  loggedReturn?: BackupMoves["lastReturn"];
  windowEndMs: number;
  lines: number;
}

/** Writes the services' moves to and from backups to the log, and converts them for the status report. */
export class BackupMoveReporter {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #logged = new WeakMap<BackupMoves, LogState>();
  /** Each time is converted once, because the control plane would take a slightly different result for a new move. */
  readonly #wallTimes = new WeakMap<object, number>();

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Logs the moves since the last call. @returns the current and recent moves */
  review(services: Iterable<MovedService>): BackupMoveReport[] {
    const reports: BackupMoveReport[] = [];
    for (const { key, moves } of services) {
      const { isAtBackup, lastDeparture, lastReturn } = moves;
      if (lastDeparture === undefined) continue;
      const report = {
        service: key,
        isAtBackup,
        to: lastDeparture.to,
        evidence: lastDeparture.evidence,
        leftAtMs: this.#wallMsOf(lastDeparture),
        returnEvidence: lastReturn?.evidence ?? "",
        returnedAtMs: lastReturn === undefined ? 0 : this.#wallMsOf(lastReturn),
      };
      this.#logNewMoves(moves, report);
      if (isAtBackup || this.#clock.nowMs() - (lastReturn?.atMs ?? 0) < KEEP_RETURN_MS)
        reports.push(report);
    }
    return reports;
  }

  #wallMsOf(move: { readonly atMs: number }): number {
    return this.#wallTimes.getOrInsertComputed(move, () =>
      Math.round(this.#clock.wallMs() - this.#clock.nowMs() + move.atMs),
    );
  }

  #logNewMoves(moves: BackupMoves, report: BackupMoveReport): void {
    const nowMs = this.#clock.nowMs();
    const state: LogState = this.#logged.get(moves) ?? {
      loggedCount: 0,
      windowEndMs: nowMs,
      lines: 0,
    };
    const newCount = moves.count - state.loggedCount;
    if (newCount === 0) return;
    this.#logged.set(moves, state);
    if (nowMs >= state.windowEndMs) {
      state.windowEndMs = nowMs + LOG_WINDOW_MS;
      state.lines = 0;
    }
    if (state.lines >= LINES_PER_WINDOW) return;
    state.loggedCount = moves.count;
    const hasBoth = newCount > 1 && moves.lastReturn !== state.loggedReturn;
    state.loggedReturn = moves.lastReturn;
    state.lines += hasBoth ? 2 : 1;
    if (hasBoth) this.#write(report, !report.isAtBackup, newCount - 2);
    this.#write(report, report.isAtBackup, hasBoth ? 0 : newCount - 1);
  }

  #write(
    { service, to, evidence, returnEvidence }: BackupMoveReport,
    isDeparture: boolean,
    omittedMoves: number,
  ): void {
    const fields = { service, ...(omittedMoves > 0 && { omittedMoves }) };
    // A return is a warning too, because the library's default log would otherwise show only the departure.
    if (isDeparture) this.#log.warn({ ...fields, to, evidence }, "requests moved to a backup");
    else this.#log.warn({ ...fields, evidence: returnEvidence }, "requests returned from a backup");
  }
}
