/** A replica that is not settled may lag behind the one that an agent used before. These rules keep the agent from going back. */
import type { ContentVersion, Endpoint } from "../model/endpoint.ts";
import { hash64 } from "../model/hash.ts";

/**
 * Takes from an offered endpoint only what is not older than the known one.
 *
 * @param lacksResources the replica may not know a weight that an operator has set
 * @returns `offered` itself if nothing in it is older, and `known` itself if nothing in it is newer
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

/** Compares two states of one process. @returns `undefined` if the offered one is not older */
function keptAgainst(offered: Endpoint, known: Endpoint): Endpoint | undefined {
  const { state, operatorRevision } = offered;
  const startsDrain = state === "draining" && known.state !== "draining";
  if (startsDrain && operatorRevision < known.operatorRevision) return known;
  if (isOlderContent(offered.contentVersion, known.contentVersion))
    return startsDrain ? combined(known, { state, operatorRevision }) : known;
  // A replica that adopts a silent lease raises the version, but has heard nothing new from the process.
  const isSameGeneration = offered.contentVersion?.[0] === (known.contentVersion?.[0] ?? -1);
  return isSameGeneration && state === "suspect" && known.state === "unhealthy" ? known : undefined;
}

/** The result gets a hash of its own, because equal hashes mean equal content. */
function combined(
  base: Endpoint,
  part: Partial<Pick<Endpoint, "state" | "operatorRevision" | "weight">>,
): Endpoint {
  return { ...base, ...part, hash: hash64(`${base.hash} with ${part.state} ${part.weight}`) };
}

/** Whether `a` is an older process of the same id than `b`, in the order of replicas; false when unknown. */
export function isOlderProcess(a: Endpoint | undefined, b: Endpoint | undefined): boolean {
  if (a === undefined || b === undefined || a.registrationId === b.registrationId) return false;
  const [first, second] = [a.firstRegistered ?? 0, b.firstRegistered ?? 0];
  if (first === 0 || second === 0) return false;
  return first === second ? a.registrationId < b.registrationId : first < second;
}

/** Compares two versions of the same process. Older replicas send no version, and the result is then false. */
export function isOlderContent(a: ContentVersion = [], b: ContentVersion = []): boolean {
  const at = a.findIndex((number, i) => number !== b[i]);
  return at >= 0 && (a[at] ?? 0) < (b[at] ?? 0);
}
