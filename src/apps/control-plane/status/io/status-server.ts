import {
  type GetReportedStatusRequest,
  type StatusServiceServer,
  StatusServiceService,
} from "../../../../gen/weir/v1/status.ts";
import type { ReportedStatus } from "../../../../shared/core/status-report.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import { reportedStatusToWire } from "../../../../shared/wire/status-report.ts";

export interface StatusService {
  /** @throws MeshError */
  get(caller: Principal, request: GetReportedStatusRequest): ReportedStatus;
}

export function statusService(status: StatusService): GrpcService {
  const handlers: StatusServiceServer = {
    getReportedStatus: unaryHandler((request, { principal }) =>
      reportedStatusToWire(status.get(principal, request)),
    ),
  };
  return { definition: StatusServiceService, handlers };
}
