import { hash32 } from "../../shared/core/hash.ts";
import { OTHER_OPERATION } from "../../shared/core/operation.ts";
import type { RequestResult } from "../../shared/core/request-outcome.ts";

/** The maximum number of operation names per service. */
export const MAX_OPERATIONS = 100;

/** Above this many names, a new name must occur twice, so that one-off paths fill at most half of the table. */
const ADMITTED_AT_ONCE = MAX_OPERATIONS / 2;

const MAX_SEEN_ONCE = 1_000;

/** The statuses that mean a service does not know the path or method, as is typical of a vulnerability scan. */
const UNKNOWN_TO_SERVICE: ReadonlySet<string> = new Set(["404", "405", "UNIMPLEMENTED"]);

export class OperationNameLimiter {
  /** The admitted names, and whether each was used since the last `forgetIdle`. */
  readonly #admitted = new Map<string, { readonly name: string; isUsed: boolean }>();
  /** The names seen only once. Stored as hashes, because a sliced string would keep all request headers in memory. */
  readonly #seenOnce = new Set<number>();

  /**
   * @param count the number of requests
   * @returns the name if it is admitted, otherwise `OTHER_OPERATION`
   */
  admit(name: string, { cause }: RequestResult, count = 1): string {
    if (name === "" || name === OTHER_OPERATION) return name;
    const known = this.#admitted.get(name);
    if (known !== undefined) {
      known.isUsed = true;
      // Later lookups compare the stored string by address.
      return known.name;
    }
    const isDoubtful = UNKNOWN_TO_SERVICE.has(cause);
    const { size } = this.#admitted;
    if (size >= (isDoubtful ? ADMITTED_AT_ONCE : MAX_OPERATIONS)) return OTHER_OPERATION;
    const mustRepeat = isDoubtful || size >= ADMITTED_AT_ONCE;
    if (mustRepeat && count === 1 && !this.#isRepeated(name)) return OTHER_OPERATION;
    this.#admitted.set(name, { name, isUsed: true });
    return name;
  }

  /** Removes and returns the names that were not used since the last call. */
  forgetIdle(): string[] {
    const idle = [...this.#admitted].flatMap(([name, { isUsed }]) => (isUsed ? [] : name));
    for (const name of idle) this.#admitted.delete(name);
    for (const entry of this.#admitted.values()) entry.isUsed = false;
    return idle;
  }

  #isRepeated(name: string): boolean {
    const hash = hash32(name);
    if (this.#seenOnce.delete(hash)) return true;
    if (this.#seenOnce.size >= MAX_SEEN_ONCE) this.#seenOnce.clear();
    this.#seenOnce.add(hash);
    return false;
  }
}
