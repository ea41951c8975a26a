import { MAX_OPERATION_LENGTH, OTHER } from "../model/operation.ts";
import type { Decision } from "./decide.ts";
import type { Traffic } from "./port-choice.ts";
import { withoutQuery } from "./request-target.ts";

const MAX_SEGMENTS = 8;

const METHOD = /^[A-Z-]{1,16}$/;
const GRPC_PATH = /^\/[\w.]+\/\w+$/;
const PLAIN_PATH = /^(?:\/[a-z_.-]{0,64}){1,8}$/;
const WORD = /^(?:[A-Za-z_.$~-][\w.:$~-]{0,63})?$/;

/** Three digits, a long run with a digit, or the many capitals of a random token. */
const LOOKS_LIKE_ID = /\d\D*\d\D*\d|(?=[A-Za-z\d]{16})[A-Za-z]*\d|(?:[A-Z][a-z]{0,2}){7}/;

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
