import type { TrafficStatsJson } from "./mesh.ts";

export type SortValue = string | number | null | undefined;

/** Orders the numbers within names by their value, so that `a-2` comes before `a-10`. */
export const compareNames: (a: string, b: string) => number = new Intl.Collator("en", {
  numeric: true,
}).compare;

/** The sort is stable, and rows without a value come last in both directions. */
export function sortedBy<Row>(
  rows: readonly Row[],
  value: (row: Row) => SortValue,
  isDescending: boolean,
): Row[] {
  return rows.toSorted((first, second) => {
    const [a, b] = [value(first) ?? undefined, value(second) ?? undefined];
    if (a === undefined || b === undefined)
      return Number(a === undefined) - Number(b === undefined);
    const order =
      typeof a === "number" && typeof b === "number" ? a - b : compareNames(`${a}`, `${b}`);
    return isDescending ? -order : order;
  });
}

/** Returns the share of successful requests; `undefined` if there are no requests. */
export function successShare({
  perSecond = 0,
  failedShare = 0,
}: Partial<TrafficStatsJson>): number | undefined {
  return perSecond === 0 ? undefined : 1 - failedShare;
}
