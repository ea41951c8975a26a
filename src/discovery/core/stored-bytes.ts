import type { Endpoint, EndpointRemoval } from "../../shared/core/endpoint.ts";

/** The cost of a record, a port or a label without its text, so that empty ones count too. */
const ENTRY_BYTES = 32;

/** Estimates the memory that an unvalidated endpoint or removal occupies. */
export function storedBytesOf(one: Endpoint | EndpointRemoval | undefined): number {
  if (one === undefined) return 0;
  let bytes = ENTRY_BYTES + one.id.length + one.registrationId.length;
  bytes += 8 * (one.contentVersion?.length ?? 0);
  if ("reason" in one) return bytes;
  bytes += one.address.value.length;
  for (const part of Object.values(one.locality)) bytes += part.length;
  for (const { name } of one.ports) bytes += ENTRY_BYTES + name.length;
  for (const [key, value] of one.metadata) bytes += ENTRY_BYTES + key.length + value.length;
  return bytes;
}
