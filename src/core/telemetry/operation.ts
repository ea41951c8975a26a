import { hash32 } from "../model/hash.ts";
import type { Decision } from "../routing/decide.ts";
import type { Traffic } from "../routing/port-choice.ts";
import { withoutQuery } from "../routing/request-target.ts";
import type { RequestResult } from "./request-outcome.ts";

/** Stands for all operations of a service that have no row of their own. */
export const OTHER = "other";

/** Of one service. */
export const MAX_OPERATIONS = 100;

export const MAX_OPERATION_LENGTH = 160;

/** Later ones must come twice, so that paths which never repeat take half of the rows at most. */
const ADMITTED_AT_ONCE = MAX_OPERATIONS / 2;

const MAX_SEEN_ONCE = 1_000;
const MAX_SEGMENTS = 8;

const METHOD = /^[A-Z-]{1,16}$/;
const GRPC_PATH = /^\/[\w.]+\/\w+$/;
const PLAIN_PATH = /^(?:\/[a-z_.-]{0,64}){1,8}$/;
const WORD = /^(?:[A-Za-z_.$~-][\w.:$~-]{0,63})?$/;

/** Three digits, a long run with a digit, or the many capitals of a random token. */
const LOOKS_LIKE_ID = /\d\D*\d\D*\d|(?=[A-Za-z\d]{16})[A-Za-z]*\d|(?:[A-Z][a-z]{0,2}){7}/;

/** What a scanner gets. */
const UNKNOWN_TO_SERVICE: ReadonlySet<string> = new Set(["404", "405", "UNIMPLEMENTED"]);

/** `shop.v1.Orders/Get`, or `GET /orders/:id`; `""` for a TCP connection. */
export function operationOf(traffic: Traffic, method: string, target: string): string {
  if (traffic === "tcp") return "";
  const name = traffic === "grpc" ? callName(target) : requestName(method, withoutQuery(target));
  return name.length > MAX_OPERATION_LENGTH ? OTHER : name;
}

/** A named rule that matches paths by an expression names its requests: that is how to fold what looks like no id. */
export function operationOfRule({ rule }: Decision): string | undefined {
  const { name, matches } = rule.spec;
  const isPattern = matches?.some(({ path }) => path?.regex !== undefined) === true;
  return name !== undefined && isPattern ? `rule ${name}` : undefined;
}

function callName(path: string): string {
  return GRPC_PATH.test(path) ? path.slice(1) : OTHER;
}

function requestName(method: string, path: string): string {
  if (!METHOD.test(method)) return OTHER;
  if (PLAIN_PATH.test(path)) return `${method} ${path}`;
  if (!path.startsWith("/")) return OTHER;
  const segments = path.split("/", MAX_SEGMENTS + 2);
  let name = `${method} `;
  for (let i = 1; i < segments.length; i++) {
    const segment = segments[i] ?? "";
    if (i > MAX_SEGMENTS) name += "/*";
    else name += WORD.test(segment) && !LOOKS_LIKE_ID.test(segment) ? `/${segment}` : "/:id";
  }
  return name;
}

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
