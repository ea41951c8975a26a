import type { Page, PageRequest } from "../registry/page.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { Principal } from "../shared/listener/authorizer.ts";
import type { ServiceCallers } from "./callers.ts";
import type { ServiceTrafficSummary, TrafficDetail } from "./traffic.ts";

/** The mesh's traffic statistics. Methods throw PERMISSION_DENIED if the caller may not list the services. */
export interface TrafficService {
  /** @param namespace `""` for all namespaces */
  list(
    caller: Principal,
    namespace: string,
    page: PageRequest,
  ): Promise<Page<ServiceTrafficSummary>>;
  /** @throws MeshError SERVICE_NOT_FOUND */
  detail(caller: Principal, key: ServiceKey): Promise<TrafficDetail>;
  /**
   * Lists the callers of `service` if it is set. Otherwise lists the callers of all services that `list` returns.
   * @throws MeshError SERVICE_NOT_FOUND
   */
  callers(
    caller: Principal,
    of: { readonly namespace: string; readonly service: string },
    page: PageRequest,
  ): Promise<Page<ServiceCallers> & { readonly observedMs: number }>;
}
