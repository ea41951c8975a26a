import { serviceNameFromWire } from "../../../api/grpc/lease-keys.ts";
import type {
  ListImportsRequest,
  ListImportsResponse,
  ListRegionsResponse,
  RegionView,
} from "../../../gen/weir/v1/region.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Guard } from "../rights/guard.ts";
import { describeImport, listImports } from "./import-listing.ts";
import type { Imports } from "./imports.ts";

/** Each call first checks the caller's rights. */
export interface RegionReads {
  regions(caller: Principal): ListRegionsResponse;
  imports(caller: Principal, request: ListImportsRequest): ListImportsResponse;
}

export function regionReads(
  guard: Guard,
  imports: Imports,
  overview: () => RegionView[],
): RegionReads {
  return {
    regions(caller) {
      guard.allowAll(caller, "inspect");
      guard.checkResources();
      return { regions: overview() };
    },
    imports(caller, request) {
      const isOne = request.service !== "";
      const { namespace, service } = isOne ? serviceNameFromWire(request) : request;
      if (isOne) guard.allow(caller, "list", serviceKey(namespace, service));
      else guard.allowAll(caller, "list", namespace);
      const views = listImports(imports).filter(
        (view) =>
          (namespace === "" || view.namespace === namespace) &&
          (!isOne || view.service === service),
      );
      return { imports: views.map((view) => describeImport(imports, view, isOne)) };
    },
  };
}

export function regionPages(reads: RegionReads): AdminRoutes {
  return {
    "/regions": ({ caller }) => ({ status: 200, body: reads.regions(caller) }),
    "/imports": ({ caller, query }) => ({
      status: 200,
      body: reads.imports(caller, {
        namespace: query.get("namespace") ?? "",
        service: query.get("service") ?? "",
      }),
    }),
  };
}
