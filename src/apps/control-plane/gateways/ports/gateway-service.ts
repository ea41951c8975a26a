import type { GatewayNotes, GatewayReport } from "../../../../core/model/gateway-report.ts";
import type { Principal } from "../../../../ports/authorizer.ts";

/** The transport-independent interface of `weir.v1.GatewayService`. */
export interface GatewayService {
  /** @throws MeshError */
  report(caller: Principal, report: GatewayReport): GatewayNotes;
}
