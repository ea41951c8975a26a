import { leaseKeyFromWire } from "../../../../api/grpc/lease-keys.ts";
import { drainToWire } from "../../../../api/grpc/registry-server.ts";
import type { MaintenanceService, MaintenanceTarget } from "../../../../api/maintenance-service.ts";
import {
  type MaintenanceServiceServer,
  MaintenanceServiceService,
  type MaintenanceTarget as TargetMessage,
} from "../../../../gen/weir/v1/maintenance.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { unaryHandler } from "../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../shared/grpc/server/server.ts";
import { durationToMs } from "../../../../shared/wire/duration.ts";

export function maintenanceService(maintenance: MaintenanceService): GrpcService {
  const handlers: MaintenanceServiceServer = {
    startMaintenance: unaryHandler(
      async ({ target, addresses, reason, allowEmpty, deadline }, { principal, signal }) => {
        const request = {
          target: targetFromWire(target),
          addresses,
          reason,
          allowsEmpty: allowEmpty,
        };
        const started = await maintenance.start(principal, request, durationToMs(deadline), signal);
        return { maintenance: started.maintenance, drain: drainToWire(started.drain) };
      },
    ),
    endMaintenance: unaryHandler(({ target }, { principal }) =>
      maintenance.end(principal, targetFromWire(target)),
    ),
    listMaintenance: unaryHandler((_request, { principal }) => ({
      records: maintenance.list(principal),
    })),
  };
  return { definition: MaintenanceServiceService, handlers };
}

function targetFromWire(target: TargetMessage | undefined): MaintenanceTarget {
  if (
    target === undefined ||
    (target.machine === "") === (target.service + target.instanceId === "")
  )
    throw invalidArgument([
      { field: "target", description: "needs either machine, or service and instance_id" },
    ]);
  return target.machine || leaseKeyFromWire({ ...target, registrationId: "" }, "target");
}
