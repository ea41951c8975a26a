import { MAX_OPERATION_LENGTH, OTHER_OPERATION } from "../../shared/core/operation.ts";
import type { RoutingDecision } from "./decide.ts";
import type { TrafficKind } from "./port-choice.ts";
import { withoutQuery } from "./request-target.ts";

const MAX_SEGMENTS = 8;

const [SLASH, ZERO, NINE, LOWER_A, LOWER_Z] = [0x2f, 0x30, 0x39, 0x61, 0x7a];

const METHOD = /^[A-Z-]{1,16}$/;
const GRPC_PATH = /^\/[\w.]+\/\w+$/;
const WORD = /^(?:[A-Za-z_.$~-][\w.:$~-]{0,63})?$/;

/** Matches likely ids: three digits, a long alphanumeric run with a digit, or a random token with many capitals. */
const LOOKS_LIKE_ID = /\d\D*\d\D*\d|(?=[A-Za-z\d]{16})[A-Za-z]*\d|(?:[A-Z][a-z]{0,2}){7}/;

/** Returns a request's operation name, such as `shop.v1.Orders/Get` or `GET /orders/:id`; `""` for TCP. */
export function operationOf(traffic: TrafficKind, method: string, target: string): string {
  if (traffic === "tcp") return "";
  const name = traffic === "grpc" ? callName(target) : requestName(method, withoutQuery(target));
  return name.length > MAX_OPERATION_LENGTH ? OTHER_OPERATION : name;
}

/** Names the operation after a named rule with a regex path. Users can thereby group paths whose ids are not detected. */
export function operationOfRule({ rule }: RoutingDecision): string | undefined {
  const { name, matches } = rule.spec;
  const isPattern = matches?.some(({ path }) => path?.regex !== undefined) === true;
  return name !== undefined && isPattern ? `rule ${name}` : undefined;
}

function callName(path: string): string {
  return GRPC_PATH.test(path) ? path.slice(1) : OTHER_OPERATION;
}

/** Replaces the ids in a path with `:id`. Uses one pass without `split`, because it runs for every request. */
function requestName(method: string, path: string): string {
  if (path.charCodeAt(0) !== SLASH || (method !== "GET" && !METHOD.test(method)))
    return OTHER_OPERATION;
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

/** Whether a path segment looks like an id. Numbers and short lower-case words skip the regular expressions. */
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
