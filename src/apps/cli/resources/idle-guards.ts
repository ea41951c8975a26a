import { MeshError } from "../../../core/model/mesh-error.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import type { ControlPlaneApi } from "../../../ports/control-plane-api.ts";

/** With a mistyped name, these leave the intended service unprotected, and nothing fails. */
const GUARDS: readonly string[] = ["Access", "BackendTls", "Limits"];

/** Warnings about resources that protect a service without instances. */
export async function idleGuards(
  api: ControlPlaneApi,
  resources: readonly Resource[],
): Promise<string[]> {
  const guards = resources.flatMap(({ name, spec }) =>
    name !== undefined && spec !== "" && GUARDS.includes(name.kind) ? [name] : [],
  );
  const warnings: string[] = [];
  for (const namespace of new Set(guards.map((one) => one.namespace))) {
    // The change is stored, and the caller may lack the right to list.
    const services = await api.listServices(namespace).catch((error: unknown) => {
      if (!(error instanceof MeshError)) throw error;
    });
    if (services === undefined) continue;
    const known = new Set(services.flatMap((one) => (one.instanceCount > 0 ? one.name : [])));
    for (const { kind, name } of guards.filter((one) => one.namespace === namespace)) {
      if (known.has(name)) continue;
      warnings.push(`${namespace}/${name} has no instances, so its ${kind} has no effect yet`);
    }
  }
  return warnings;
}
