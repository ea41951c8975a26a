import type { Decision } from "../../routing/core/decide.ts";
import { grpcCodeOfPlainHttpResponse } from "../core/grpc-status.ts";
import type { OwnResponse } from "../exchange.ts";

/** `undefined` if the rule forwards the request. */
export function directResponseOfRule({
  redirect,
  backend,
  changes,
  rule,
}: Decision): OwnResponse | undefined {
  if (redirect !== undefined) {
    const { status, location } = redirect;
    const headers = [["location", location] as const, ...(changes?.response?.added ?? [])];
    return { status, reason: "RD", message: `Moved to ${location}`, headers };
  }
  const { status } = backend;
  if (status === undefined) return undefined;
  const why = backend.why ?? `It is the response of the rule ${rule.name}`;
  const message = `Error ${status} (NR). ${why}.`;
  const grpcCode = grpcCodeOfPlainHttpResponse(status);
  return { status, reason: "NR", message, headers: [], grpcCode, by: `rule:${rule.name}` };
}

export function isUnmatched({ earlier, rule, rules, backend }: Decision): boolean {
  if (earlier !== undefined) return isUnmatched(earlier);
  return rule === rules.fallback && backend.status === undefined;
}
