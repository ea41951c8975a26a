import { hash32 } from "../model/hash.ts";
import { OTHER } from "../model/operation.ts";
import type { RequestResult } from "../model/request-outcome.ts";

/** Of one service. */
export const MAX_OPERATIONS = 100;

/** Later ones must come twice, so that paths which never repeat take half of the rows at most. */
const ADMITTED_AT_ONCE = MAX_OPERATIONS / 2;

const MAX_SEEN_ONCE = 1_000;

/** What a scanner gets. */
const UNKNOWN_TO_SERVICE: ReadonlySet<string> = new Set(["404", "405", "UNIMPLEMENTED"]);

/** Limits the operations of one service. */
export class OperationNames {
  /** With whether each was used since `forgetIdle`. */
  readonly #admitted = new Map<string, { isUsed: boolean }>();
  /** Hashes, because a name may be a slice that keeps a whole request head in memory. */
  readonly #seenOnce = new Set<number>();

  /** @param count of requests. @returns the name, or `OTHER` */
  admit(name: string, { cause }: RequestResult, count = 1): string {
    if (name === "" || name === OTHER) return name;
    const known = this.#admitted.get(name);
    if (known !== undefined) {
      known.isUsed = true;
      return name;
    }
    const isDoubtful = UNKNOWN_TO_SERVICE.has(cause);
    const { size } = this.#admitted;
    if (size >= (isDoubtful ? ADMITTED_AT_ONCE : MAX_OPERATIONS)) return OTHER;
    const mustRepeat = isDoubtful || size >= ADMITTED_AT_ONCE;
    if (mustRepeat && count === 1 && !this.#isRepeated(name)) return OTHER;
    this.#admitted.set(name, { isUsed: true });
    return name;
  }

  /** Frees the names that were not used since the last call. @returns those */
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
