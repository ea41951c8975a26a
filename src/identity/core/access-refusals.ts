import type { ServiceKey } from "../../shared/core/names.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import { normalizePath } from "../../shared/core/normal-path.ts";
import { firstPositions, type RuleSet } from "./access-index.ts";
import { callerPattern } from "./access-rules.ts";
import { grpcMethodAt } from "./grpc-methods.ts";

/** The maximum length of a quoted request path, so that the explanation fits within the message size limit. */
const MAX_QUOTED = 200;

/** Excludes `*`, which would make the path a prefix, and the quotes that would let a caller add fields to the advice. */
const PLAIN_REQUEST = /^[A-Z][A-Z-]{0,31} \/[\w\-.~%/:@$&+,;=!()]*$/;

export interface RefusedRequest {
  readonly service: ServiceKey;
  /** The caller's SPIFFE ID; `""` if it has none. */
  readonly id: string;
  readonly address: string;
  readonly method: string;
  /** The request's path and query; `""` for a TCP connection. */
  readonly target: string;
  readonly isGrpc: boolean;
}

/** @param isOverride whether strict mode comes from the service's Access resource rather than from the mesh */
export function whyStrictRefuses(
  { service, address }: RefusedRequest,
  isOverride: boolean,
): string {
  const rule = isOverride ? `Access ${service} has mode: strict` : "the mesh is strict";
  return (
    `the caller at ${address} has no identity, and ${service} takes mutual TLS only (${rule}). ` +
    `Call it through an agent that has joined (WEIR_JOIN=TOKEN weir agent), or set mode: permissive in Access ${service}. ` +
    `A caller that has an agent must use the name of ${service} itself, and not an address, an alias or a second Kubernetes Service`
  );
}

/**
 * @param own the service's rules that match the caller
 * @param isDefault whether the service has no rules, and the mesh denies calls by default
 */
export function whyRulesRefuse(request: RefusedRequest, own: RuleSet, isDefault: boolean): string {
  const { service, id, address, method, target, isGrpc } = request;
  const path = target.replace(/\?.*/, "");
  const action =
    target === "" ? "connect to" : `send ${method.slice(0, 20)} ${path.slice(0, MAX_QUOTED)} to`;
  const { namespace, service: name } = splitServiceKey(service);
  const show = `weir get access ${name} -n ${namespace}`;
  const refusal = `${describeCaller(id, address)} may not ${action} ${service}`;
  const who = id === "" ? "anonymous: true" : `callers: [${callerPattern(id, service)}]`;
  // Extending an existing rule would also open the request to that rule's other callers, methods and paths.
  const isNarrow = target !== "" && (isGrpc || own !== 0n);
  const what = isNarrow ? fieldsMatchingOnly(request, path) : undefined;
  const rule = what === undefined ? `"- ${who}"` : `"- { ${who}, ${what} }"`;
  const advice = (list: string): string =>
    isNarrow && what === undefined
      ? "No rule can name exactly this request"
      : `Add ${rule} to ${list}, and run weir apply`;
  if (isDefault)
    return `${refusal}: the service has no access rules, so the MeshAccess resource denies every call. ${advice(`the list allow of Access ${service}`)}`;
  const places = firstPositions(own, 5).map((position) => `allow[${position}]`);
  const cause =
    own !== 0n
      ? `Access ${service} allows it only the methods and paths of ${places.join(", ")}`
      : `no rule of Access ${service} names it`;
  return `${refusal}: ${cause}. ${advice(`its list allow (${show})`)}`;
}

/** Returns the YAML fields of a rule that match only the request's method and path; `undefined` if there are none. */
function fieldsMatchingOnly({ method, isGrpc }: RefusedRequest, sent: string): string | undefined {
  const path = normalizePath(sent) ?? "";
  const grpc = isGrpc && method === "POST" ? grpcMethodAt(path) : undefined;
  if (grpc !== undefined) return `grpc: { service: ${grpc.service}, method: ${grpc.method} }`;
  const isNameable = path.length <= MAX_QUOTED && PLAIN_REQUEST.test(`${method} ${path}`);
  return isNameable ? `methods: [${method}], paths: ['${path}']` : undefined;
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
