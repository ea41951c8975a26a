import { DEFAULT_NAMESPACE, type ServiceKey, serviceKey } from "../../core/model/names.ts";
import { invalidArgument } from "../../core/model/violations.ts";
import type { AdminRequest } from "../../ports/admin-http.ts";
import type { Page, PageRequest } from "../../ports/registry-service.ts";

/** A whole list as one page. */
export const EVERYTHING: PageRequest = { size: Number.MAX_SAFE_INTEGER, token: "" };

/**
 * One page of `items`, ordered by key. The token is the last key of the page before, so that
 * what comes and goes in between shifts nothing.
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

/** The same for items that are in order and follow the token. It reads one more than the page holds. */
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

/** The service that a page of the admin port is asked for. @throws MeshError INVALID_ARGUMENT */
export function serviceIn({ query }: AdminRequest): ServiceKey {
  const service = query.get("service") ?? "";
  if (service !== "") return serviceKey(query.get("namespace") || DEFAULT_NAMESPACE, service);
  const description = "is missing; say ?service=NAME, and &namespace=NAME for another one";
  throw invalidArgument([{ field: "service", description }]);
}
