import type { Guard } from "../rights/guard.ts";
import { Backups, type BackupsOptions } from "./backups.ts";
import { backupGrpcService } from "./io/backup-server.ts";

export const backups = {
  open(parts: BackupsOptions & { guard: Guard }) {
    const api = new Backups(parts.guard, parts);
    return { api, grpc: () => [backupGrpcService(api)], stop: () => api.stop() };
  },
};
