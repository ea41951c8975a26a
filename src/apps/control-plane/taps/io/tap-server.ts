import { type TapServiceServer, TapServiceService } from "../../../../gen/weir/v1/tap.ts";
import { unary } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import { batchToWire } from "../../../../telemetry/wire/tap.ts";
import type { TapService } from "../tap-service.ts";

export function tapService(taps: TapService): GrpcService {
  const handlers: TapServiceServer = {
    tap: unary(async (request, { principal }) => batchToWire(await taps.poll(principal, request))),
  };
  return { definition: TapServiceService, handlers };
}
