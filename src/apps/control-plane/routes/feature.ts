import type { Guard } from "../rights/guard.ts";
import { routeService } from "./io/route-server.ts";
import { routeAccess } from "./route-access.ts";
import { ROUTE } from "./route-kind.ts";

export const routes = {
  kinds: [ROUTE],
  open(parts: Parameters<typeof routeAccess>[1] & { guard: Guard }) {
    const api = routeAccess(parts.guard, parts);
    return { api, grpc: () => [routeService(api)] };
  },
};
