/** Rules that stop an agent from regressing to older state when it switches to an unsettled, lagging replica. */
import type { ContentVersion, Endpoint } from "../../shared/core/endpoint.ts";
import { hash64 } from "../../shared/core/hash.ts";

/**
 * Merges a received endpoint (`offered`) with the known endpoint, dropping the received fields that are older.
 * @param lacksResources whether the replica may be missing a weight that an operator has set
 * @returns the object `offered` if none of its fields is older, and `known` if none is newer
 */
export function withoutOlderState(
  offered: Endpoint,
  known: Endpoint,
  lacksResources: boolean,
): Endpoint {
  if (isOlderProcess(offered, known)) return known;
  const isChange = offered.registrationId === known.registrationId && offered.hash !== known.hash;
  const kept = isChange ? keptAgainst(offered, known) : undefined;
  if (kept !== undefined) return kept;
  if (!lacksResources || offered.weight === known.weight) return offered;
  return combined(offered, { weight: known.weight });
}

/** Compares two states of one process. @returns the state to keep; `undefined` if `offered` is not older */
function keptAgainst(offered: Endpoint, known: Endpoint): Endpoint | undefined {
  const { state, operatorRevision, isInMaintenance } = offered;
  // The replica may lack the record of the maintenance, whereas an undrain has a higher revision.
  const isUndrained = state !== "draining" && operatorRevision > known.operatorRevision;
  if (known.isInMaintenance && !isInMaintenance && !isUndrained) return known;
  const startsDrain = isFurtherOut(offered, known);
  if (startsDrain && operatorRevision < known.operatorRevision) return known;
  if (isOlderContent(offered.contentVersion, known.contentVersion))
    return startsDrain
      ? combined(known, { state, operatorRevision, ...(isInMaintenance && { isInMaintenance }) })
      : known;
  // Keep `unhealthy`: a replica that adopts a silent instance raises its version without knowing its health.
  const isSameGeneration = offered.contentVersion?.[0] === (known.contentVersion?.[0] ?? -1);
  return isSameGeneration && state === "suspect" && known.state === "unhealthy" ? known : undefined;
}

/** Whether an endpoint has begun to drain, or has entered maintenance, since its `former` state. */
export function isFurtherOut(endpoint: Endpoint, former: Endpoint | undefined): boolean {
  if (endpoint.state !== "draining") return false;
  return former?.state !== "draining" || (!former.isInMaintenance && !!endpoint.isInMaintenance);
}

/** Overrides fields of an endpoint and derives a new hash, because equal hashes must mean equal content. */
function combined(
  base: Endpoint,
  part: Partial<Pick<Endpoint, "state" | "operatorRevision" | "weight" | "isInMaintenance">>,
): Endpoint {
  return { ...base, ...part, hash: hash64(`${base.hash} with ${part.state} ${part.weight}`) };
}

/** Whether `a` registered before `b`, for two processes with the same instance id; false if unknown. */
export function isOlderProcess(a: Endpoint | undefined, b: Endpoint | undefined): boolean {
  if (a === undefined || b === undefined || a.registrationId === b.registrationId) return false;
  const [first, second] = [a.firstRegistered ?? 0, b.firstRegistered ?? 0];
  if (first === 0 || second === 0) return false;
  return first === second ? a.registrationId < b.registrationId : first < second;
}

/** Whether content version `a` is older than `b`. False if a version is missing, as with older replicas. */
export function isOlderContent(a: ContentVersion = [], b: ContentVersion = []): boolean {
  const at = a.findIndex((number, i) => number !== b[i]);
  return at >= 0 && (a[at] ?? 0) < (b[at] ?? 0);
}
