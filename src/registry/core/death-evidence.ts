import { formatAddress } from "../../shared/core/instance.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { hlcAt } from "./hlc.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";
import type { Registry } from "./registry.ts";
import type { SelfPreservation } from "./self-preservation.ts";

/**
 * Returns the registrations to remove because their port is closed, unless there are so many that this replica's
 * network may be at fault. Self-preservation does not keep them, not even a service's last instance, because requests
 * to a closed port fail anyway.
 */
export function selectClosedPortExpiries(
  { instanceCount }: Registry,
  guard: SelfPreservation,
  condemned: readonly InstanceRecord[],
): InstanceRecord[] {
  const counts = new Map<ServiceKey, number>();
  for (const { service } of condemned) counts.set(service.key, (counts.get(service.key) ?? 0) + 1);
  const fleet = { total: instanceCount, overdue: condemned.length };
  return condemned.filter(({ service: { key, records } }) =>
    guard.believesRefusals(fleet, { total: records.size, overdue: counts.get(key) ?? 0 }, key),
  );
}

/**
 * Finds silent registrations whose address a later process has taken. Registrations that were live at the same time do
 * not count, because one process may serve two services on one port.
 */
export function findReplacedAtAddress(
  registry: Registry,
  due: readonly RecordLeases[],
  { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
): ReadonlySet<InstanceRecord> {
  const { unowned } = registry;
  const silent = new Map<string, InstanceRecord[]>();
  for (const record of [...due, unowned.group].flatMap((group) => group.members())) {
    const address = addressOf(record);
    silent.getOrInsert(address, []).push(record);
  }
  if (silent.size === 0) return new Set();
  const hlcOf = (atMs: number) => hlcAt(wallMs - (nowMs - atMs));
  const isSince = (other: InstanceRecord, record: InstanceRecord) => {
    if (other.firstRegisteredHlc <= record.firstRegisteredHlc) return false;
    const heardAtMs = unowned.has(record) ? unowned.heardAtMs.get(record) : record.group.heardAtMs;
    if (heardAtMs !== undefined) return other.firstRegisteredHlc > hlcOf(heardAtMs + 1);
    const missedAtMs = unowned.missedAtMs.get(record) ?? nowMs;
    if (other.firstRegisteredHlc >= hlcOf(missedAtMs)) return true;
    // After a restart, both processes may have run concurrently, as behind one router. If so, the older process's
    // client reconnects within a lease.
    return nowMs - missedAtMs >= record.instance.leaseMs;
  };
  const replacedBy = (other: InstanceRecord) =>
    (silent.get(addressOf(other)) ?? []).filter(
      (record) => other !== record && isSince(other, record),
    );
  const services = [...registry.services.values()];
  const replaced = services.flatMap(({ records }) =>
    records.values().flatMap((other) => (other.isSuspect ? [] : replacedBy(other))),
  );
  return new Set(replaced);
}

function addressOf({ instance }: InstanceRecord): string {
  return formatAddress(instance.address, instance.ports[0]?.port ?? 0);
}
