import type { DeliveredResource } from "../../shared/core/resource.ts";

/** Whether callers may eject a service's endpoints. A Policy with `ejection: false` leaves that to health checks. */
export function isEjectionEnabled(resources: readonly DeliveredResource[] | undefined): boolean {
  const spec = resources?.find(({ kind }) => kind === "Policy")?.spec ?? "{}";
  return (JSON.parse(spec) as { readonly ejection?: unknown }).ejection !== false;
}
