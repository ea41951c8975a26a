import { serviceNameFromWire } from "../../../../api/grpc/lease-keys.ts";
import type { WeightService } from "../../../../api/weight-service.ts";
import { type WeightServiceServer, WeightServiceService } from "../../../../gen/weir/v1/weight.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";

export function weightService(weights: WeightService): GrpcService {
  const handlers: WeightServiceServer = {
    setWeight: unaryHandler(async (request, { principal }) => {
      const { instanceId, labels, weight } = request;
      const change = { ...serviceNameFromWire(request), instanceId, labels, weight };
      const { revision, warnings, ...result } = await weights.set(principal, change);
      return { ...result, revision: BigInt(revision), warnings: [...warnings] };
    }),
  };
  return { definition: WeightServiceService, handlers };
}
