import { type TapServiceServer, TapServiceService } from "../../../../gen/weir/v1/tap.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import { tapBatchToWire } from "../../../../telemetry/wire/tap.ts";
import type { TapService } from "../tap-service.ts";

export function tapService(taps: TapService): GrpcService {
  const handlers: TapServiceServer = {
    tap: unaryHandler(async (request, { principal }) =>
      tapBatchToWire(await taps.poll(principal, request)),
    ),
  };
  return { definition: TapServiceService, handlers };
}
