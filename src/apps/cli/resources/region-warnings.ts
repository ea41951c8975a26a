import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { matchesService, splitImportKey } from "../../../shared/core/regions.ts";
import { ignoreLookupError } from "./idle-guards.ts";

/** The fields, by kind, that the control plane applies only to instances that are registered with it. */
const LOCAL_FIELDS: Readonly<Record<string, readonly string[]>> = {
  Policy: ["weights", "slowStart", "rollout", "minInstances"],
  Weights: ["instances", "labels"],
};

/** The `failover` patterns of each region from which this cluster imports. */
type ImportingRegions = ReadonlyMap<string | undefined, readonly string[]>;

/** Returns warnings about settings that need a failover target, or that do not apply to an import. */
export async function regionWarnings(
  api: ControlPlaneApi,
  resources: readonly Resource[],
): Promise<string[]> {
  const warnings: string[] = [];
  let regions: ImportingRegions | undefined;
  for (const { name, spec } of resources) {
    if (name === undefined) continue;
    const key = serviceKey(name.namespace, name.name);
    const fields = localFieldsIn(name.kind, spec);
    const region = splitImportKey(key)?.region;
    const needsTarget = fields.includes("minInstances");
    if (!(needsTarget || (region && fields.length > 0))) continue;
    regions ??= await importingRegions(api, resources);
    if (regions === undefined) break;
    if (regions.has(region) && !(await hasLocalInstances(api, key)))
      warnings.push(
        `${name.kind} ${key}: an import ignores ${fields.join(", ")}; configure the service in the region ${region}`,
      );
    else if (needsTarget && !matchesService([...regions.values()].flat(), key))
      warnings.push(
        `${name.kind} ${key}: minInstances has no effect yet, because no Region with addresses lists the service in failover`,
      );
  }
  return warnings;
}

function localFieldsIn(kind: string, spec: string): string[] {
  return LOCAL_FIELDS[kind]?.filter((field) => field in JSON.parse(spec || "{}")) ?? [];
}

/** @param changed overrides the stored resources, because a dry run stores nothing */
async function importingRegions(
  api: ControlPlaneApi,
  changed: readonly Resource[],
): Promise<ImportingRegions | undefined> {
  const stored = await api.resources
    .listResources({ kind: "Region", namespace: "" })
    .then(({ resources }) => resources, ignoreLookupError);
  if (stored === undefined) return undefined;
  const regions = new Map<string, readonly string[]>();
  for (const { name, spec } of [...stored, ...changed]) {
    if (name?.kind !== "Region") continue;
    const { addresses = [], failover = [] }: Record<string, string[]> = JSON.parse(spec || "{}");
    if (addresses.length > 0) regions.set(name.name, failover);
    else regions.delete(name.name);
  }
  return regions;
}

/** A local service that is named like an import keeps its name. */
async function hasLocalInstances(api: ControlPlaneApi, key: ServiceKey): Promise<boolean> {
  const listed = await api.registry
    .listInstances({ ...splitServiceKey(key), metadata: new Map() })
    .then(({ instances }) => instances, ignoreLookupError);
  return Boolean(listed?.length);
}
