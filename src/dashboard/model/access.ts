import type { AccessRule } from "../../identity/core/access-rules.ts";
import { abbreviate, formatCount } from "./format-stats.ts";
import type { AdminPageBodies } from "./mesh.ts";

type Access = Omit<AdminPageBodies["rules?"]["access"], "unguardedCount">;

export function describeCallers({ callers = [], anonymous }: AccessRule): string {
  const named = callers.map((caller) => (caller === "*" ? "any caller with an identity" : caller));
  const unnamed = anonymous ? ["callers without an identity (except in strict mode)"] : [];
  return abbreviate([...unnamed, ...named]);
}

export function describeAllowedRequests({ methods, paths }: AccessRule): string {
  const conditions = [methods && abbreviate(methods), paths && abbreviate(paths)];
  return conditions.filter(Boolean).join(" ") || "any request";
}

/** Says what applies besides the `allow` rules. Empty for a service without access settings. */
export function accessNotes(access: Access): string[] {
  const { mode, namespaceAllow = [], bypasses, bypassCount, firewalledCount } = access;
  return [
    access.isUnreadable && "This replica cannot read the service's Access resource.",
    access.isDefault &&
      "The mesh's MeshAccess resource applies, because the service has no allow list.",
    describeRefusals(access),
    ...namespaceAllow.map(
      (rule) =>
        `The namespace is isolated, and admits only these callers: ${describeCallers(rule)}.`,
    ),
    mode && `The service's security mode is ${mode}.`,
    bypassCount > 0 &&
      `Callers that the service refuses may still get in at ${formatCount(bypassCount, "instance")}.`,
    ...bypasses.map(({ instanceId, reason }) => `${instanceId}: ${reason}.`),
    firewalledCount > 0 &&
      `Weir cannot verify the firewall in front of ${formatCount(firewalledCount, "instance")}.`,
  ].filter((note) => typeof note === "string");
}

function describeRefusals({ allow, audit }: Access): string | undefined {
  if (allow === undefined) return undefined;
  if (audit) return "Audit mode: a request that matches no rule is counted, but not refused.";
  return allow.length === 0
    ? "The service has no allow rule, so every request is refused."
    : "A request that matches no rule is refused.";
}
