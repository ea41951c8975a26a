import type { ServiceCallers } from "../api/callers.ts";
import type { MeasuredService, TrafficDetail } from "../api/traffic.ts";
import type { ServiceKey } from "../core/model/names.ts";
import type { Principal } from "./authorizer.ts";
import type { Page, PageRequest } from "./registry-service.ts";

/** The traffic of the mesh. Throws PERMISSION_DENIED when the caller may not list the services. */
export interface TrafficService {
  /** Of one namespace, or of all with `""`. */
  list(caller: Principal, namespace: string, page: PageRequest): Page<MeasuredService>;
  /** @throws MeshError SERVICE_NOT_FOUND */
  detail(caller: Principal, key: ServiceKey): TrafficDetail;
  /** Of one service if `service` is set, else as `list`. @throws MeshError SERVICE_NOT_FOUND */
  callers(
    caller: Principal,
    of: { readonly namespace: string; readonly service: string },
    page: PageRequest,
  ): Page<ServiceCallers> & { readonly observedMs: number };
}
