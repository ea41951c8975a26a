import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import { ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type AccessOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";

/** The timeout for querying another replica. A running replica responds within milliseconds. */
const OTHER_REPLICA_MS = 3_000;

/** Returns warnings about valid but suspicious Routes. Asks every replica, because each knows only its own xDS clients. */
export async function routeWarnings(
  context: CliContext,
  api: ControlPlaneApi,
  options: AccessOptions,
  resources: readonly Resource[],
): Promise<string[]> {
  const routes = resources.filter(({ name, spec }) => name?.kind === ROUTE_KIND && spec !== "");
  const warnings = new Set<string>();
  const others = new Set<string>();
  const review = async (replica: ControlPlaneApi, timeoutMs?: number): Promise<void> => {
    for (const { name, spec } of routes) {
      const { namespace = "", name: service = "" } = name ?? {};
      const response = await replica.routes.reviewRoute({ namespace, service, spec }, timeoutMs);
      for (const line of response.warnings) warnings.add(`Route ${namespace}/${service}: ${line}`);
      for (const address of response.otherReplicas) others.add(address);
    }
  };
  // The change is already stored, so a failure to check the routes only produces a warning.
  const note = (what: string) => (error: unknown) => {
    if (!(error instanceof MeshError)) throw error;
    warnings.add(`${what} could not be checked: ${error.message}`);
  };
  await review(api).catch(note("the routes"));
  await Promise.all(
    [...others].map((address) =>
      withApi(context, { ...options, output: "table", server: [address] }, (other) =>
        review(other, OTHER_REPLICA_MS),
      ).catch(note(`the xDS clients of ${address}`)),
    ),
  );
  return [...warnings];
}
