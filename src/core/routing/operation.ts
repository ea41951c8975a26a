import { MAX_OPERATION_LENGTH, OTHER } from "../model/operation.ts";
import type { Decision } from "./decide.ts";
import type { Traffic } from "./port-choice.ts";
import { withoutQuery } from "./request-target.ts";

const MAX_SEGMENTS = 8;

const [SLASH, ZERO, NINE, LOWER_A, LOWER_Z] = [0x2f, 0x30, 0x39, 0x61, 0x7a];

const METHOD = /^[A-Z-]{1,16}$/;
const GRPC_PATH = /^\/[\w.]+\/\w+$/;
const WORD = /^(?:[A-Za-z_.$~-][\w.:$~-]{0,63})?$/;

/** Three digits, a long run with a digit, or the many capitals of a random token. */
const LOOKS_LIKE_ID = /\d\D*\d\D*\d|(?=[A-Za-z\d]{16})[A-Za-z]*\d|(?:[A-Z][a-z]{0,2}){7}/;

/** Consecutive requests often have the same target. Reusing the name also reuses the hash by which the counters look it up. */
const latest = { traffic: "", method: "", target: "", name: "" };

/** `shop.v1.Orders/Get`, or `GET /orders/:id`; `""` for a TCP connection. */
export function operationOf(traffic: Traffic, method: string, target: string): string {
  if (traffic === "tcp") return "";
  if (target === latest.target && method === latest.method && traffic === latest.traffic)
    return latest.name;
  const name = traffic === "grpc" ? callName(target) : requestName(method, withoutQuery(target));
  latest.traffic = traffic;
  latest.method = method;
  latest.target = target;
  latest.name = name.length > MAX_OPERATION_LENGTH ? OTHER : name;
  return latest.name;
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

/** One pass without a split, because every request takes this way. */
function requestName(method: string, path: string): string {
  if (path.charCodeAt(0) !== SLASH || (method !== "GET" && !METHOD.test(method))) return OTHER;
  let name = `${method} `;
  let copiedTo = 0;
  for (let start = 1, count = 1; start <= path.length; count++) {
    if (count > MAX_SEGMENTS) return `${name}${path.slice(copiedTo, start)}*`;
    const next = path.indexOf("/", start);
    const end = next === -1 ? path.length : next;
    if (isId(path, start, end)) {
      name += `${path.slice(copiedTo, start)}:id`;
      copiedTo = end;
    }
    start = end + 1;
  }
  return name + path.slice(copiedTo);
}

/** Decides numbers and short words in lower case without an expression. */
function isId(path: string, start: number, end: number): boolean {
  let digitCount = 0;
  let isPlain = end - start < 16;
  for (let at = start; at < end && isPlain; at++) {
    const code = path.charCodeAt(at);
    if (code < ZERO || code > NINE) isPlain = code >= LOWER_A && code <= LOWER_Z;
    else if (at === start || ++digitCount === 3) return true;
  }
  if (isPlain) return false;
  const segment = path.slice(start, end);
  return !WORD.test(segment) || LOOKS_LIKE_ID.test(segment);
}
