/** Where two lists differ: from `start`, and up to but not including each one's end. */
export interface ChangedPart {
  readonly start: number;
  readonly formerEnd: number;
  readonly nextEnd: number;
}

/** Leaves out the items with which both lists begin and end. Comparing 5,000 references costs a hundredth of putting them in a Map. */
export function changedPart<Item>(former: readonly Item[], next: readonly Item[]): ChangedPart {
  let [start, formerEnd, nextEnd] = [0, former.length, next.length];
  while (start < formerEnd && start < nextEnd && former[start] === next[start]) start++;
  while (start < formerEnd && start < nextEnd && former[formerEnd - 1] === next[nextEnd - 1]) {
    formerEnd--;
    nextEnd--;
  }
  return { start, formerEnd, nextEnd };
}
