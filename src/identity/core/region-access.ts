import type { ServiceKey } from "../../shared/core/names.ts";
import { matchesService, type RegionRecords } from "../../shared/core/regions.ts";

/** @returns `undefined` if the `Export` record of `called` admits this service of another region */
export function whyExportRefuses(
  called: ServiceKey,
  record: RegionRecords["Export"] | undefined,
  { region, service }: { readonly region: string; readonly service: ServiceKey },
): string | undefined {
  const callers = record?.regions.find(({ name }) => name === region)?.callers;
  if (callers === undefined)
    return `${called} is not exported to the region ${region}. In the called cluster, add it to the list export of Region ${region}`;
  if (matchesService(callers, service)) return undefined;
  return `${service} of the region ${region} may not call ${called}. In the called cluster, add it to the list callers of Region ${region}`;
}
