import { type WeightServiceServer, WeightServiceService } from "../../../../gen/weir/v1/weight.ts";
import { unary } from "../../../../io/grpc/server/handler.ts";
import type { GrpcService } from "../../../../io/grpc/server/server.ts";
import { serviceNameFromWire } from "../../../../io/grpc/services/lease-keys.ts";
import type { WeightService } from "../../../../ports/weight-service.ts";

export function weightService(weights: WeightService): GrpcService {
  const handlers: WeightServiceServer = {
    setWeight: unary(async (request, { principal }) => {
      const { instanceId, labels, weight } = request;
      const change = { ...serviceNameFromWire(request), instanceId, labels, weight };
      const { revision, warnings, ...result } = await weights.set(principal, change);
      return { ...result, revision: BigInt(revision), warnings: [...warnings] };
    }),
  };
  return { definition: WeightServiceService, handlers };
}
