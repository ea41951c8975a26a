import { type RightsServiceServer, RightsServiceService } from "../../../../gen/weir/v1/rights.ts";
import { unary } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import type { RightsService } from "../rights-service.ts";

export function rightsService(rights: RightsService): GrpcService {
  const handlers: RightsServiceServer = {
    getCaller: unary((_request, { principal }) => rights.caller(principal)),
    getVerdict: unary((request, { principal }) => rights.verdict(principal, request)),
    listUnidentifiedCalls: unary(({ withinSeconds }, { principal }) =>
      rights.unidentified(principal, withinSeconds),
    ),
  };
  return { definition: RightsServiceService, handlers };
}
