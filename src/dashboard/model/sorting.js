/** @typedef {string | number | null | undefined} SortValue */

const names = new Intl.Collator("en", { numeric: true });

/**
 * Rows without a value come last, in either direction; equal ones keep their order.
 * @template Row
 * @param {readonly Row[]} rows
 * @param {(row: Row) => SortValue} value
 * @param {boolean} isDescending
 */
export function sortedBy(rows, value, isDescending) {
  return rows.toSorted((first, second) => {
    const [a, b] = [value(first) ?? undefined, value(second) ?? undefined];
    if (a === undefined || b === undefined)
      return Number(a === undefined) - Number(b === undefined);
    const order =
      typeof a === "number" && typeof b === "number" ? a - b : names.compare(`${a}`, `${b}`);
    return isDescending ? -order : order;
  });
}

/** The value of a column of success rates: none without requests. @param {Partial<import("./mesh.js").Stats>} figures */
export function successOf({ perSecond = 0, failedShare = 0 }) {
  return perSecond === 0 ? undefined : 1 - failedShare;
}
