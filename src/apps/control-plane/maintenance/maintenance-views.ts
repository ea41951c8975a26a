import type { Maintenance } from "../../../gen/weir/v1/maintenance.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { MaintenanceRecord } from "./coverage.ts";
import type { MaintenanceRecords } from "./maintenance-records.ts";

const MAX_NAMED_INSTANCES = 100;

export function instanceNameOf({ service, id }: InstanceRecord): string {
  return `${service.key}/${id}`;
}

export function toMaintenance(
  { spec }: MaintenanceRecord,
  instances: readonly InstanceRecord[],
): Maintenance {
  const {
    machine = "",
    service,
    instance: instanceId = "",
    addresses = [],
    reason,
    startedBy,
  } = spec;
  const name =
    service === undefined ? { namespace: "", service: "" } : splitServiceKey(service as ServiceKey);
  return {
    target: { machine, ...name, instanceId },
    addresses,
    reason,
    startedBy,
    startedAt: new Date(spec.startedAt),
    instances: instances.slice(0, MAX_NAMED_INSTANCES).map(instanceNameOf),
    instanceCount: instances.length,
  };
}

/** Oldest first. */
export function listMaintenance(records: MaintenanceRecords): Maintenance[] {
  const shown = records
    .all()
    .sort((a, b) => Date.parse(a.spec.startedAt) - Date.parse(b.spec.startedAt));
  return [...records.instancesOf(shown)].map(([record, instances]) =>
    toMaintenance(record, instances),
  );
}
