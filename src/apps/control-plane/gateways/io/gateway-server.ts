import {
  type GatewayServiceServer,
  GatewayServiceService,
} from "../../../../gen/weir/v1/gateway.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import type { GatewayService } from "../gateway-service.ts";

export function gatewayService(gateways: GatewayService): GrpcService {
  const handlers: GatewayServiceServer = {
    reportGateway: unaryHandler((request, { principal }) => {
      const { notes, complete } = gateways.report(principal, request);
      return { notes: [...notes], complete };
    }),
  };
  return { definition: GatewayServiceService, handlers };
}
