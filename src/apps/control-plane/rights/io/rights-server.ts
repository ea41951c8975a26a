import { type RightsServiceServer, RightsServiceService } from "../../../../gen/weir/v1/rights.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import type { RightsService } from "../rights-service.ts";

export function rightsService(rights: RightsService): GrpcService {
  const handlers: RightsServiceServer = {
    getCaller: unaryHandler((_request, { principal }) => rights.caller(principal)),
    getVerdict: unaryHandler((request, { principal }) => rights.verdict(principal, request)),
    listUnidentifiedCalls: unaryHandler(({ withinSeconds }, { principal }) =>
      rights.unidentified(principal, withinSeconds),
    ),
  };
  return { definition: RightsServiceService, handlers };
}
