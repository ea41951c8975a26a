import type { ServiceCallers } from "../../../api/callers.ts";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { abbreviateList } from "../../../diagnosis/rule.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import type { AccessSpec } from "../../../identity/core/access-rules.ts";
import { MESH_ACCESS_KIND } from "../../../identity/core/mesh-access.ts";
import { NAMESPACE_ACCESS_KIND } from "../../../identity/core/namespace-access.ts";
import { hasGuards } from "../../../routing/core/guarded-route.ts";
import { ROUTE_KIND, type RouteSpec } from "../../../routing/core/route-spec.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { ignoreMeshError, MeshError } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { CliContext } from "../context.ts";
import { printable } from "../table.ts";

/** How long agents get to close their applications' ports after a change, and to say so. */
const CLOSING = { maxMs: 8_000, checkMs: 200 };

const REMEDY =
  "An application's ports count as closed if it listens only on 127.0.0.1, if an agent on its machine blocks them (directAccess: blocked; the agent logs a failure), or if you state that another firewall does (directAccess: firewalled).";

/** Whether a resource of each kind refuses some caller. */
const REFUSES: Readonly<
  Record<string, (spec: AccessSpec & RouteSpec & { default?: string }) => boolean>
> = {
  Access: ({ mode, allow, audit }) => mode === "strict" || (allow !== undefined && !audit),
  [MESH_ACCESS_KIND]: (spec) => spec.default === "deny",
  [NAMESPACE_ACCESS_KIND]: () => true,
  [ROUTE_KIND]: hasGuards,
};

/** The services of a namespace if `service` is empty, and of the mesh if both are. */
export type Scope = Pick<ServiceCallers, "namespace" | "service">;

export const WHOLE_MESH: Scope = { namespace: "", service: "" };

export interface BypassReport {
  /** One message for each instance whose rules can be bypassed, and for each check that could not run. */
  readonly bypasses: readonly string[];
  /** The services whose ports are left to a firewall that Weir cannot verify. */
  readonly firewalled: readonly string[];
}

/** Returns the services in which the resources refuse some caller. */
export function restrictedScopes(resources: readonly Resource[]): Scope[] {
  return resources.flatMap(({ name, spec }): Scope | [] => {
    if (name === undefined || spec === "" || !REFUSES[name.kind]?.(JSON.parse(spec))) return [];
    if (name.kind === MESH_ACCESS_KIND) return WHOLE_MESH;
    const service = name.kind === NAMESPACE_ACCESS_KIND ? "" : name.name;
    return { namespace: name.namespace, service };
  });
}

/** Lists the instances whose rules can be bypassed, after waiting briefly for those that are being closed. */
export async function findBypasses(
  { clock }: CliContext,
  api: ControlPlaneApi,
  scopes: readonly Scope[],
): Promise<BypassReport> {
  const endMs = clock.nowMs() + CLOSING.maxMs;
  const settled = async (scope: Scope): Promise<readonly ServiceCallers[]> => {
    const services = await servicesIn(api, scope);
    if (!services.some(isClosing) || clock.nowMs() >= endMs) return services;
    await pause(clock, CLOSING.checkMs);
    return settled(scope);
  };
  const services: ServiceCallers[] = [];
  const failures: string[] = [];
  try {
    for (const scope of scopes)
      for (const one of await settled(scope))
        services.push(...(isAbridged(one) ? await servicesIn(api, one) : [one]));
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    failures.push(`the instances could not be checked: ${error.message}`);
  }
  return {
    bypasses: [...new Set([...services.flatMap(describe), ...failures])],
    firewalled: [...new Set(services.filter((one) => one.firewalledCount > 0).map(nameOf))],
  };
}

/** Returns the lines that follow a command's result. */
export function formatBypasses({ bypasses, firewalled }: BypassReport): string {
  const lines = bypasses.length === 0 ? [] : [...bypasses.map((text) => `  ${text}`), REMEDY];
  if (firewalled.length > 0)
    lines.push(`Weir cannot verify the firewall in front of ${abbreviateList(firewalled)}.`);
  return lines.map((line) => `${printable(line)}\n`).join("");
}

async function servicesIn(
  { admin }: ControlPlaneApi,
  { namespace, service }: Scope,
): Promise<readonly ServiceCallers[]> {
  const listing = admin.listCallers({ namespace, service });
  return (await listing.catch(ignoreMeshError("SERVICE_NOT_FOUND")))?.services ?? [];
}

function isClosing({ bypasses }: ServiceCallers): boolean {
  return bypasses.some(({ isPending }) => isPending);
}

/** A list of services names only the first instances of each. */
function isAbridged({ bypasses, bypassCount = 0 }: ServiceCallers): boolean {
  return bypassCount > bypasses.length;
}

function nameOf({ namespace, service }: Scope): string {
  return `${namespace}/${service}`;
}

function describe(service: ServiceCallers): string[] {
  const [name, { bypasses, bypassCount }] = [nameOf(service), service];
  if (bypassCount === undefined)
    return ["the instances could not be checked: the replica is too old to tell"];
  const named = bypasses.map(({ instanceId, reason }) => `${name} ${instanceId}: ${reason}`);
  const rest = bypassCount - bypasses.length;
  return rest > 0 ? [...named, `${name}: ${formatCountOf(rest, "further instance")}`] : named;
}
