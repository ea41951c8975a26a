import type { Guard } from "../rights/guard.ts";
import { Backups, type BackupsOptions } from "./backups.ts";
import { backupService } from "./io/backup-server.ts";

export const backups = {
  open(parts: BackupsOptions & { guard: Guard }) {
    const api = new Backups(parts.guard, parts);
    return { api, grpc: () => [backupService(api)], stop: () => api.stop() };
  },
};
