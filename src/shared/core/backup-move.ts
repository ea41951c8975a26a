/** A caller's latest move to a backup of one service, and its latest return. See `proto/weir/v1/status.proto`. */
export interface BackupMoveReport {
  readonly service: string;
  readonly isAtBackup: boolean;
  readonly to: string;
  readonly evidence: string;
  readonly leftAtMs: number;
  readonly returnEvidence: string;
  readonly returnedAtMs: number;
}

/** Orders moves in effect before finished ones, and recent before old, so that a limit drops the least useful. */
export function compareMoves(a: BackupMoveReport, b: BackupMoveReport): number {
  return Number(b.isAtBackup) - Number(a.isAtBackup) || changedAtMs(b) - changedAtMs(a);
}

function changedAtMs({ isAtBackup, leftAtMs, returnedAtMs }: BackupMoveReport): number {
  return isAtBackup ? leftAtMs : returnedAtMs;
}
