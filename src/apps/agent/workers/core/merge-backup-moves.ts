import { type BackupMoveReport, compareMoves } from "../../../../shared/core/backup-move.ts";

/** Keeps one move for each service. An agent uses a backup as long as any of its processes does. */
export function mergeBackupMoves(reports: readonly BackupMoveReport[]): BackupMoveReport[] {
  const byService = new Map<string, BackupMoveReport>();
  for (const report of reports.toSorted(compareMoves))
    byService.getOrInsert(report.service, report);
  return [...byService.values()];
}
