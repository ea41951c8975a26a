import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import type { CallerDifference, ReviewedResource } from "../../../gen/weir/v1/route.ts";
import { isReviewedKind } from "../../../routing/core/caller-support.ts";
import { ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type AccessOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { batchesOf } from "./batches.ts";

/** The timeout for querying another replica. A running replica responds within milliseconds. */
const OTHER_REPLICA_MS = 3_000;

interface Review {
  readonly warnings: Set<string>;
  readonly differences: CallerDifference[];
  readonly otherReplicas: Set<string>;
}

/** Finds suspicious Routes, and settings that callers do not honour. Each replica knows only its own callers. */
export async function reviewAtReplicas(
  context: CliContext,
  api: ControlPlaneApi,
  options: AccessOptions,
  stored: readonly Resource[],
): Promise<Omit<Review, "otherReplicas">> {
  const resources = stored.flatMap(({ name, spec }) =>
    name !== undefined && spec !== "" && isReviewedKind(name.kind)
      ? { kind: name.kind, namespace: name.namespace, service: name.name, spec }
      : [],
  );
  const review: Review = { warnings: new Set(), differences: [], otherReplicas: new Set() };
  // The change is already stored, so a failed review only produces a warning.
  const note = (what: string) => (error: unknown) => {
    if (!(error instanceof MeshError)) throw error;
    review.warnings.add(`${what} could not be checked: ${error.message}`);
  };
  await askReplica(api, resources, review).catch(note("the resources"));
  await Promise.all(
    [...review.otherReplicas].map((address) =>
      withApi(context, { ...options, output: "table", server: [address] }, (other) =>
        askReplica(other, resources, review, OTHER_REPLICA_MS),
      ).catch(note(`the callers at ${address}`)),
    ),
  );
  return review;
}

async function askReplica(
  { routes }: ControlPlaneApi,
  resources: readonly ReviewedResource[],
  { warnings, differences, otherReplicas }: Review,
  timeoutMs?: number,
): Promise<void> {
  for (const { namespace, service, spec } of resources.filter(({ kind }) => kind === ROUTE_KIND)) {
    const response = await routes.reviewRoute({ namespace, service, spec }, timeoutMs);
    for (const line of response.warnings) warnings.add(`Route ${namespace}/${service}: ${line}`);
    for (const address of response.otherReplicas) otherReplicas.add(address);
  }
  for (const batch of batchesOf(resources)) {
    const response = await routes.reviewCallers({ namespace: "", resources: batch }, timeoutMs);
    differences.push(...response.differences);
    // ReviewRoute words a Route's differences identically, so the set keeps each of them once.
    for (const { settings, service, warning } of response.differences)
      warnings.add(`${settings[0]?.split(".")[0]} ${service}: ${warning}`);
    if (response.truncated) warnings.add("further warnings about callers are omitted");
    for (const address of response.otherReplicas) otherReplicas.add(address);
  }
}
