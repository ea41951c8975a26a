import type { BackupMoveReport } from "../../../src/shared/core/backup-move.ts";

export const BACKUP_MOVE: BackupMoveReport = {
  service: "default/orders",
  isAtBackup: true,
  to: "the backup b",
  evidence: "a failed",
  leftAtMs: 1,
  returnEvidence: "",
  returnedAtMs: 0,
};
