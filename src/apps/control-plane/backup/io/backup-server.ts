import { asBuffer } from "../../../../discovery/wire/update.ts";
import { type BackupServiceServer, BackupServiceService } from "../../../../gen/weir/v1/backup.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import type { BackupService } from "../backup-service.ts";

export function backupGrpcService(backups: BackupService): GrpcService {
  const handlers: BackupServiceServer = {
    createBackup: unaryHandler(async ({ backupKey }, { principal }) => {
      const { files, ...ids } = await backups.create(principal, backupKey);
      return { ...ids, files: Array.from(files, ([name, { length }]) => ({ name, size: length })) };
    }),
    readBackup: unaryHandler(({ backupId, name, offset }, { principal }) => ({
      data: asBuffer(backups.read(principal, backupId, name, offset)),
    })),
    addBackupKey: unaryHandler(async ({ backupKey }, { principal }) => {
      await backups.addKey(principal, backupKey);
      return {};
    }),
    repairStore: unaryHandler((_, { principal }) => backups.repairStore(principal)),
  };
  return { definition: BackupServiceService, handlers };
}
