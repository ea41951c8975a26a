import { expect, test } from "vitest";
import { BACKUP_MOVE } from "../../../../../test/support/proxy/backup-move.ts";
import { mergeBackupMoves } from "./merge-backup-moves.ts";

test("an agent returns from a backup when its last worker does", () => {
  const returned = (returnedAtMs: number) => ({ ...BACKUP_MOVE, isAtBackup: false, returnedAtMs });
  const other = { ...returned(2), service: "default/carts" };
  expect(mergeBackupMoves([returned(5), other, BACKUP_MOVE])).toEqual([BACKUP_MOVE, other]);
  expect(mergeBackupMoves([returned(5), returned(9)])).toEqual([returned(9)]);
});
