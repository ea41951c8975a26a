import type { ServiceKey } from "../../shared/core/names.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import { type AccessRule, callerPattern } from "./access-rules.ts";

/** The maximum length of a quoted request path, so that the explanation fits within the message size limit. */
const MAX_QUOTED = 200;

export interface RefusedRequest {
  readonly service: ServiceKey;
  /** The caller's SPIFFE ID; `""` if it has none. */
  readonly id: string;
  readonly address: string;
  readonly method: string;
  /** The request's path and query; `""` for a TCP connection. */
  readonly target: string;
}

/** @param isOverride whether strict mode comes from the service's Access resource rather than from the mesh */
export function whyStrictRefuses(
  { service, address }: RefusedRequest,
  isOverride: boolean,
): string {
  const rule = isOverride ? `Access ${service} has mode: strict` : "the mesh is strict";
  return (
    `the caller at ${address} has no identity, and ${service} takes mutual TLS only (${rule}). ` +
    `Call it through an agent that has joined (WEIR_JOIN=TOKEN weir agent), or set mode: permissive in Access ${service}`
  );
}

/** @param own the rules in `all` that match the caller */
export function whyRulesRefuse(
  { service, id, address, method, target }: RefusedRequest,
  all: readonly AccessRule[],
  own: readonly AccessRule[],
): string {
  const caller = describeCaller(id, address);
  const path = target.replace(/\?.*/, "").slice(0, MAX_QUOTED);
  const action = target === "" ? "connect to" : `send ${method.slice(0, 20)} ${path} to`;
  const { namespace, service: name } = splitServiceKey(service);
  const show = `weir get access ${name} -n ${namespace}`;
  const refusal = `${caller} may not ${action} ${service}`;
  if (own.length > 0) {
    const places = own.slice(0, 5).map((rule) => `allow[${all.indexOf(rule)}]`);
    return `${refusal}: Access ${service} allows it only the methods and paths of ${places.join(", ")}. Extend that rule (${show}), and run weir apply`;
  }
  const addition = id === "" ? "anonymous: true" : `callers: [${callerPattern(id, service)}]`;
  return `${refusal}: no rule of Access ${service} names it. Add "- ${addition}" to its list allow (${show}), and run weir apply`;
}

export function whyNamespaceRefuses({ service, id, address }: RefusedRequest): string {
  const { namespace } = splitServiceKey(service);
  return (
    `${describeCaller(id, address)} may not call ${service}: the namespace ${namespace} accepts only its own services. ` +
    `Check the caller's --namespace, or add an exception to NamespaceAccess ${namespace}/${namespace}`
  );
}

function describeCaller(id: string, address: string): string {
  return id === "" ? `the caller at ${address}, which has no identity,` : id;
}
