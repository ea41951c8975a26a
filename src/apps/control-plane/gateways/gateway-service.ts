import type { GatewayReport, GatewayReportResponse } from "../../../shared/core/gateway-report.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";

export interface GatewayService {
  /** @throws MeshError */
  report(caller: Principal, report: GatewayReport): GatewayReportResponse;
}
