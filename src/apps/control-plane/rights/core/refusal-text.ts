import { type PermissionRequest, type Rulebook, roleText } from "./rulebook.ts";
import type { RightsSubject } from "./subject.ts";

/** Formats the request's target in the notation of a grant: `NAMESPACE/SERVICE` or `*`. */
export function formatGrantTarget({ namespace, service }: PermissionRequest): string {
  return namespace === "*" ? "*" : `${namespace}/${service}`;
}

export const NOT_INITIALISED =
  "this cluster has no identities, so it has no tokens, CA or rights: run `weir init` first";

/** Explains a denial: the identity, the rule and the remedy. @param port the caller's port, if it is unauthenticated */
export function refusalText(
  rulebook: Rulebook,
  subject: RightsSubject,
  request: PermissionRequest,
  port?: string,
): string {
  if (request.verb === "identity") {
    return `${subject.id} may not change tokens, the CA or rights: only the role operator may; use an operator's identity`;
  }
  const what = `${subject.id} lacks the right ${request.verb} on ${formatGrantTarget(request)}`;
  const grant = `add {to: [${subject.names[0]}], verbs: [${request.verb}], on: ["${formatGrantTarget(request)}"]} to the grants of a Rights resource`;
  if (subject.role !== undefined) {
    const role = rulebook.describeRole(subject).join(" and ");
    return `${what}: ${roleText(subject)} allows ${role}, and no grant gives more; ${grant}`;
  }
  // A grant to anonymous callers would apply to everyone who can reach the port.
  const mayGrant = port === undefined && subject.names[0] !== "caller/anonymous";
  return `${what}: ${unidentifiedCallerText(port)}${mayGrant ? `, or ${grant}` : ""}`;
}

export function unidentifiedCallerText(port: string | undefined): string {
  const remedy =
    port === undefined
      ? "name the folder of your identity with --identity or WEIR_IDENTITY, or join with a token of `weir token create`"
      : `set ports.${port} in a Rights resource to the identity that this port acts as`;
  return `in strict mode, callers without an identity of the mesh have no rights; ${remedy}`;
}
