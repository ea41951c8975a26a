/** HTTP statuses from `first` to `last`, both included. */
export interface StatusRange {
  readonly first: number;
  readonly last: number;
}

/** The range that Kubernetes treats as healthy; it includes redirects, for example to a login page. */
const DEFAULT_HEALTHY: readonly StatusRange[] = [{ first: 200, last: 399 }];

/** @param text `200-299,401`. @returns `undefined` unless all entries are final statuses or ascending ranges of them */
export function readStatusRanges(text: string): StatusRange[] | undefined {
  const ranges = text.split(",").map((entry) => {
    const [, first, last = first] = /^([2-5]\d\d)(?:-([2-5]\d\d))?$/.exec(entry.trim()) ?? [];
    return { first: Number(first), last: Number(last) };
  });
  return ranges.every(({ first, last }) => first <= last) ? ranges : undefined;
}

export function isHealthyStatus(status: number, ranges = DEFAULT_HEALTHY): boolean {
  return ranges.some(({ first, last }) => status >= first && status <= last);
}
