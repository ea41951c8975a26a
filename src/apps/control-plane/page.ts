import { DEFAULT_NAMESPACE, type ServiceKey, serviceKey } from "../../core/model/names.ts";
import { invalidArgument } from "../../core/model/violations.ts";
import type { AdminRequest } from "../../ports/admin-http.ts";
import type { Page, PageRequest } from "../../ports/registry-service.ts";

/** A page request for the whole list. */
export const EVERYTHING: PageRequest = { size: Number.MAX_SAFE_INTEGER, token: "" };

/**
 * Returns one page of `items`, ordered by key. The token is the last key of the previous page, so concurrent inserts
 * and removals do not shift the pages.
 */
export function pageOf<T>(
  items: readonly T[],
  keyOf: (item: T) => string,
  request: PageRequest,
): Page<T> {
  const rest = items
    .filter((item) => keyOf(item) > request.token)
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return firstPageOf(rest, keyOf, request.size);
}

/** Returns the first page of items that are already ordered and follow the token. Reads one extra item. */
export function firstPageOf<T>(
  ordered: Iterable<T>,
  keyOf: (item: T) => string,
  size: number,
): Page<T> {
  const items: T[] = [];
  for (const item of ordered) {
    const last = items.at(-1);
    if (items.length >= size && last !== undefined) return { items, nextPageToken: keyOf(last) };
    items.push(item);
  }
  return { items, nextPageToken: "" };
}

/** Returns the service named in the query of an admin request. @throws MeshError INVALID_ARGUMENT */
export function serviceFromQuery({ query }: AdminRequest): ServiceKey {
  const service = query.get("service") ?? "";
  if (service !== "") return serviceKey(query.get("namespace") || DEFAULT_NAMESPACE, service);
  const description = "is missing; say ?service=NAME, and &namespace=NAME for another one";
  throw invalidArgument([{ field: "service", description }]);
}
