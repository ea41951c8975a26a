import type { ServerResources, ServerStatus } from "../../../api/registry-service.ts";

/** Returns the journal, snapshot and startup problems. Policy store problems are reported separately. */
export function diskProblems(
  { degraded }: Pick<ServerStatus, "degraded">,
  { policyStore }: Pick<ServerResources, "policyStore">,
): string[] {
  return degraded.filter((what) => what !== policyStore.problem);
}
