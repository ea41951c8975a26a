import { isDeepStrictEqual } from "node:util";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { ROUTE_KIND, type RouteSpec, type RuleSpec } from "../../../routing/core/route-spec.ts";
import { routeSchema } from "../../../routing/schema/route-schema.ts";
import { describeExpectation } from "../../../shared/config/expected-values.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Log } from "../../../shared/log/log.ts";

/** The Weir Routes of this controller and of other authors, by `NAMESPACE/NAME`. */
export interface StoredRoutes {
  readonly own: ReadonlyMap<string, { readonly spec: RouteSpec; readonly etag: string }>;
  readonly foreign: ReadonlySet<string>;
}

/** Error codes that affect a single Route, and that a retry cannot fix. */
const REFUSALS = ["INVALID_ARGUMENT", "PERMISSION_DENIED", "LIMIT_REACHED"];

export function checkRule(rule: RuleSpec): string | undefined {
  const [issue] =
    routeSchema.safeParse({ rules: [rule] }, { error: describeExpectation }).error?.issues ?? [];
  return issue && `${issue.path.slice(2).join(".")} ${issue.message}`;
}

/** @param managedBy the value that marks this controller's Routes */
export async function readRoutes(
  { resources }: ControlPlaneApi,
  managedBy: string,
): Promise<StoredRoutes> {
  const own = new Map<string, { spec: RouteSpec; etag: string }>();
  const foreign = new Set<string>();
  const listed = await resources.listResources({ kind: ROUTE_KIND, namespace: "" });
  for (const { name, spec: json, etag } of listed.resources) {
    const key = `${name?.namespace}/${name?.name}`;
    const spec: RouteSpec = JSON.parse(json);
    if (spec.managedBy === managedBy) own.set(key, { spec, etag });
    else foreign.add(key);
  }
  return { own, foreign };
}

/**
 * Writes and deletes this controller's Routes to match `wanted`. Each write is a compare-and-set.
 * @returns the reason for each rejected Route, by key. @throws MeshError if the caller should reread and retry
 */
export async function writeRoutes(
  { resources }: ControlPlaneApi,
  { own }: StoredRoutes,
  wanted: ReadonlyMap<string, RouteSpec>,
  log: Log,
): Promise<Map<string, string>> {
  const refused = new Map<string, string>();
  for (const key of new Set([...wanted.keys(), ...own.keys()])) {
    const { namespace, service } = splitServiceKey(key as ServiceKey);
    const name = { kind: ROUTE_KIND, namespace, name: service };
    const { spec: stored, etag = "none" } = own.get(key) ?? {};
    const spec = wanted.get(key);
    if (spec !== undefined && isDeepStrictEqual(stored, routeSchema.safeParse(spec).data ?? spec))
      continue;
    const change = { validateOnly: false, requestId: "" };
    try {
      if (spec === undefined) await resources.deleteResource({ ...change, name, etag });
      else {
        const resource = {
          name,
          etag,
          spec: JSON.stringify(spec),
          revision: 0n,
          changedBy: "",
          changedAt: undefined,
        };
        await resources.applyResources({ ...change, resources: [resource], sources: [] });
      }
      log.info({ route: key }, spec === undefined ? "deleted a Route" : "wrote a Route");
    } catch (error) {
      if (!(error instanceof MeshError && REFUSALS.includes(error.code))) throw error;
      refused.set(key, `Weir refuses the change of its Route ${key}: ${error.message}`);
    }
  }
  return refused;
}
