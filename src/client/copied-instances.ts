import type { ControlPlaneApi } from "../api/control-plane-api.ts";
import { MAX_BATCH } from "../shared/core/batch-limit.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { Instance } from "../shared/core/instance.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../shared/core/names.ts";
import type { Log } from "../shared/log/log.ts";
import type { LeaseIdentifier } from "./attach-source.ts";

/** The maximum number of concurrent re-registrations after the control plane has lost instances. */
const MAX_RESTORED = 64;

export function leaseOfEndpoint(
  key: ServiceKey,
  { id, registrationId }: Endpoint,
): LeaseIdentifier {
  return { ...splitServiceKey(key), instanceId: id, registrationId };
}

/** Registers an instance imported from an external registry. Processes that register the same instance share its lease. */
export function registerImportedInstance({ registry }: ControlPlaneApi, instance: Instance) {
  return registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
}

/** NOT_FOUND means that another process removed the instance first. */
export function rethrowUnlessNotFound(error: unknown): void {
  if (!(error instanceof MeshError) || !error.code.endsWith("_NOT_FOUND")) throw error;
}

/**
 * Renews the leases of one service's imported instances. A failure does not stop the other renewals.
 * @param restore re-registers an instance that the control plane does not know
 * @returns whether all renewals succeeded
 */
export async function renewImportedLeases(
  api: ControlPlaneApi,
  leases: readonly LeaseIdentifier[],
  restore: (lease: LeaseIdentifier) => Promise<void> | undefined,
  log: Log,
): Promise<boolean> {
  let hasFailed = false;
  const failed = ({ message }: Error): [] => {
    hasFailed = true;
    log.debug({ service: leases[0]?.service, problem: message }, "could not renew leases");
    return [];
  };
  for (const batch of batches(leases, MAX_BATCH)) {
    const lost = await renew(api, batch, log).catch(failed);
    for (const some of batches(lost, MAX_RESTORED))
      await Promise.all(some.map((lease) => restore(lease)?.catch(failed)));
  }
  return !hasFailed;
}

/** @returns the leases that the control plane does not know */
async function renew(
  api: ControlPlaneApi,
  leases: readonly LeaseIdentifier[],
  log: Log,
): Promise<LeaseIdentifier[]> {
  try {
    const { results } = await api.registry.renew({ leases });
    return leases.filter((_, i) => results[i] === "not-found");
  } catch (error) {
    if (!(error instanceof MeshError) || error.code !== "PERMISSION_DENIED") throw error;
    if (leases.length === 1) {
      log.debug({ ...leases[0], problem: error.message }, "may not renew a lease");
      return [];
    }
  }
  // One instance that another client owns fails the whole batch, so split the batch in half and retry.
  const lost: LeaseIdentifier[] = [];
  for (const half of batches(leases, Math.ceil(leases.length / 2)))
    lost.push(...(await renew(api, half, log)));
  return lost;
}

function* batches<T>(all: readonly T[], size: number): Generator<T[]> {
  for (let i = 0; i < all.length; i += size) yield all.slice(i, i + size);
}
