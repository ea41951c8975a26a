import type { ServedProcess } from "../../../src/registry/core/instance-state.ts";
import { LeaseGroup } from "../../../src/registry/core/lease.ts";
import { InstanceRecord, ServiceEntry } from "../../../src/registry/core/record.ts";
import type { RegistrationId, ServiceKey } from "../../../src/shared/core/names.ts";
import { aProcessState } from "./registry.ts";

/** The first-registration time of every record that `anInstanceRecord` builds. */
export const FIRST_REGISTERED_HLC = 1_700_000_000_000 * 1024 + 5;

/** A registry's record of an instance of `default/orders`. */
export function anInstanceRecord(
  registrationId: string,
  generation: number,
  leaseMs = 15_000,
): InstanceRecord {
  const service = new ServiceEntry<InstanceRecord>(
    "default/orders" as ServiceKey,
    "default",
    "orders",
  );
  const of = { registrationId: registrationId as RegistrationId, generation, leaseMs };
  const process = aProcessState(of, { firstHlc: FIRST_REGISTERED_HLC }) as ServedProcess;
  return new InstanceRecord(service, process, new LeaseGroup(leaseMs, "", 0));
}
