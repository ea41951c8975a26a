import type { DrainResult } from "../drains/core/drain-result.ts";
import type { Maintenance } from "../gen/weir/v1/maintenance.ts";
import type { LeaseKey } from "../registry/core/registry.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { Principal } from "../shared/listener/authorizer.ts";

/** A machine's address, or an instance id. */
export type MaintenanceTarget = string | Pick<LeaseKey, "service" | "instanceId">;

export interface MaintenanceRequest {
  readonly target: MaintenanceTarget;
  readonly reason: string;
  /** Further addresses of the machine. */
  readonly addresses?: readonly string[];
  readonly allowsEmpty?: boolean;
}

/** Takes machines and instance ids out of service. Methods fail with a MeshError. */
export interface MaintenanceService {
  /** Resolves when the record is stored, and callers have left its instances or the deadline has passed. */
  start(
    caller: Principal,
    request: MaintenanceRequest,
    deadlineMs: number | undefined,
    signal: AbortSignal,
  ): Promise<{ readonly maintenance: Maintenance; readonly drain: DrainResult }>;
  /**
   * Stores the record for another registry's call. As in that registry, an instance's record ends with its deregistration. Failures
   * of the store are only logged, because the caller then drains the instances, which needs no quorum.
   */
  startFor(api: "Consul" | "Eureka", caller: Principal, request: MaintenanceRequest): Promise<void>;
  /** For an instance id, also cancels a drain. @returns the deleted record, and the instances that stay out of service */
  end(
    caller: Principal,
    target: MaintenanceTarget,
  ): Promise<{ readonly maintenance: Maintenance | undefined; readonly warnings: string[] }>;
  /**
   * Ends a record for another registry's call, which an instance or a boot script may make.
   * @throws MeshError INVALID_ARGUMENT if `weir maintenance` has started the record
   */
  endFor(caller: Principal, target: MaintenanceTarget): Promise<void>;
  /** Oldest first. */
  list(caller: Principal): Maintenance[];
  /** Returns the reason for the node maintenance that Consul's API has started for a service on a machine, if any. */
  nodeReasonOf(machine: string, service: ServiceKey): string | undefined;
}
