import type { Guard } from "./guard.ts";
import { rightsService } from "./io/rights-server.ts";
import { rightsAccess } from "./rights-access.ts";
import { RIGHTS } from "./rights-kind.ts";

export const rights = {
  kinds: [RIGHTS],
  open(parts: Parameters<typeof rightsAccess>[1] & { guard: Guard }) {
    const api = rightsAccess(parts.guard, parts);
    return { api, grpc: () => [rightsService(api)] };
  },
};
