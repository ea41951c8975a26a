import { serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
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
      const view = parts.regions.imports.findCallable(service);
      const source = view?.exists
        ? view
        : { key: service, resources: parts.discovery.resourcesOf(service) };
      const wholeNamespace = serviceKey(splitServiceKey(service).namespace, "*");
      const mayListNamespace = parts.guard.may(request.caller, "list", wholeNamespace);
      // The region that exports a service knows what protects its instances.
      const endpoints = parts.discovery.find(service)?.endpoints() ?? [];
      const mode = parts.guard.rights.rules?.mode;
      return { status: 200, body: rulesPage(source, endpoints, mayListNamespace, mode) };
    };
    return { api, grpc: () => [routeService(api)], pages: { "/rules": page } };
  },
};
