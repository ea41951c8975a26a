import { type AdminRequest, serviceFromQuery } from "../../../shared/http/admin-http.ts";
import type { Guard } from "../rights/guard.ts";
import { routeService } from "./io/route-server.ts";
import { routeAccess } from "./route-access.ts";
import { ROUTE } from "./route-kind.ts";
import { rulesPage } from "./rules-page.ts";

export const routes = {
  kinds: [ROUTE],
  open(parts: Parameters<typeof routeAccess>[1] & { guard: Guard }) {
    const api = routeAccess(parts.guard, parts);
    const page = (request: AdminRequest) => {
      const service = serviceFromQuery(request);
      parts.guard.allow(request.caller, "list", service);
      return { status: 200, body: rulesPage(parts.regions.imports.findCallable(service)) };
    };
    return { api, grpc: () => [routeService(api)], pages: { "/rules": page } };
  },
};
