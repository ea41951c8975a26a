import { invalidArgument } from "../../../../core/model/violations.ts";
import { type RolloutServiceServer, RolloutServiceService } from "../../../../gen/weir/v1/route.ts";
import { unary } from "../../../../io/grpc/server/handler.ts";
import type { GrpcService } from "../../../../io/grpc/server/server.ts";
import { serviceKeyFromWire } from "../../../../io/grpc/services/lease-keys.ts";
import { changeFromWire } from "../../../../io/grpc/services/policy-server.ts";
import { durationToMs } from "../../../../io/wire/duration.ts";
import { DEFAULT_PLAN } from "../core/rollout.ts";
import type { RolloutAction, RolloutService } from "../ports/rollout-service.ts";

const ACTIONS: readonly RolloutAction[] = ["pause", "resume", "promote", "abort"];

/** `weir.v1.RolloutService`. */
export function rolloutService(rollouts: RolloutService): GrpcService {
  const idOf = (requestId: string): string =>
    changeFromWire({ requestId, etag: "", validateOnly: false }).requestId;
  const handlers: RolloutServiceServer = {
    startRollout: unary(async (request, { principal }) => {
      const plan = {
        to: Object.fromEntries(request.to),
        sticky: request.sticky || undefined,
        steps: request.steps.length > 0 ? request.steps : DEFAULT_PLAN.steps,
        stepTimeMs: durationToMs(request.stepTime) ?? DEFAULT_PLAN.stepTimeMs,
        stepTimeoutMs: durationToMs(request.stepTimeout) ?? DEFAULT_PLAN.stepTimeoutMs,
        errorIncrease: request.errorIncrease ?? DEFAULT_PLAN.errorIncrease,
        latencyRatio: request.latencyRatio ?? DEFAULT_PLAN.latencyRatio,
      };
      const service = serviceKeyFromWire(request);
      return { rollout: await rollouts.start(principal, service, plan, idOf(request.requestId)) };
    }),
    changeRollout: unary(async (request, { principal }) => {
      const action = ACTIONS.find((one) => one === request.action);
      if (action === undefined)
        throw invalidArgument([
          { field: "action", description: `must be one of ${ACTIONS.join(", ")}` },
        ]);
      const service = serviceKeyFromWire(request);
      return {
        rollout: await rollouts.change(principal, service, action, idOf(request.requestId)),
      };
    }),
    getRollout: unary(async (request, { principal }) => ({
      rollout: await rollouts.get(principal, serviceKeyFromWire(request)),
    })),
    listRollouts: unary(({ namespace }, { principal }) => ({
      rollouts: rollouts.list(principal, namespace),
    })),
  };
  return { definition: RolloutServiceService, handlers };
}
