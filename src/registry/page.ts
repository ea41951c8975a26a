export interface Page<T> {
  readonly items: readonly T[];
  readonly nextPageToken: string;
}

export interface PageRequest {
  /** The number of items per page, from 1 to 1000. */
  readonly size: number;
  /** The previous page's `nextPageToken`; empty for the first page. */
  readonly token: string;
}

export const ALL_ITEMS_PAGE: PageRequest = { size: Number.MAX_SAFE_INTEGER, token: "" };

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
