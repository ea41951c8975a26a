import type { ServiceKey } from "../../shared/core/names.ts";
import { matchesService, type RegionRecords } from "../../shared/core/regions.ts";
import type { DeliveredResource } from "../../shared/core/resource.ts";
import { parseSpiffeId, serviceSpiffeId } from "../../shared/core/spiffe-id.ts";
import { AccessIndex } from "./access-index.ts";
import { ACCESS_KIND, type AccessRule, patternsCovering, readAccessSpec } from "./access-rules.ts";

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

/** Returns the rules that a service's instances enforce, including those of its namespace. */
export function enforcedRules(
  resources: readonly DeliveredResource[] | undefined,
): readonly AccessRule[] {
  const json = resources?.find(({ kind }) => kind === ACCESS_KIND)?.spec ?? "{}";
  const { allow, audit } = readAccessSpec(json) ?? { allow: [] };
  return allow === undefined || audit === true ? [{ callers: ["*"] }] : allow;
}

/**
 * Returns the exporter's rules for a local caller; `undefined` if the exporter's release does not report its rules.
 * @param trustDomain the exporter's trust domain. By default, a SPIFFE ID in a rule matches whatever its domain.
 */
export function importRulesFor(
  { access, service }: RegionRecords["Import"],
  caller: ServiceKey,
  trustDomain?: string,
): AccessRule[] | undefined {
  return access && rulesForService(access, caller, service, trustDomain);
}

/**
 * @param local the resources of the local service that fails over
 * @returns `undefined` if the import accepts every request of the caller that the local service accepts
 */
export function whyImportRefuses(
  record: RegionRecords["Import"],
  caller: ServiceKey,
  local: readonly DeliveredResource[] | undefined,
  trustDomain?: string,
): string | undefined {
  const { region, service, callers } = record;
  if (!matchesService(callers, caller))
    return `the other region's callers do not include ${caller}; add it to the Region resource in ${region}`;
  const theirs = importRulesFor(record, caller, trustDomain);
  if (theirs === undefined) return undefined;
  const own = rulesForService(enforcedRules(local), caller, service, undefined);
  const index = new AccessIndex(theirs);
  if (own.every((rule) => isCovered(rule, index))) return undefined;
  return theirs.length === 0
    ? `the access rules of ${service} in the region ${region} do not allow ${caller}; add it to the Access or NamespaceAccess there`
    : `Access ${service} in the region ${region} allows ${caller} fewer methods or paths than this region does; use the same rules in both`;
}

function rulesForService(
  rules: readonly AccessRule[],
  caller: ServiceKey,
  called: ServiceKey,
  trustDomain: string | undefined,
): AccessRule[] {
  const patterns = patternsCovering(caller, called);
  const namesCaller = (pattern: string): boolean => {
    const id = parseSpiffeId(pattern);
    if (id === undefined) return patterns.includes(pattern);
    return pattern === serviceSpiffeId(trustDomain ?? id.trustDomain, caller);
  };
  return rules.filter(({ callers = [] }) => callers.some(namesCaller));
}

function isCovered({ methods = [""], paths = ["*"] }: AccessRule, by: AccessIndex): boolean {
  return methods.every((method) => paths.every((path) => by.covers(method, path)));
}
