import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { otherLiveReplicas, queryOtherReplicas } from "../other-replicas.ts";

type Response = Awaited<ReturnType<ControlPlaneApi["rights"]["listUnidentifiedCalls"]>>;

export interface UnidentifiedCalls {
  readonly calls: readonly (Response["calls"][number] & { readonly replicaId: string })[];
  /** One message for each replica that could not be queried. */
  readonly failures: readonly string[];
}

/**
 * Collects from all replicas the control plane calls that strict mode would reject.
 * @param withinSeconds 0 for the servers' default
 */
export async function unidentifiedCalls(
  context: CliContext,
  options: ConnectionOptions,
  withinSeconds = 0,
): Promise<UnidentifiedCalls> {
  const ask = (api: ControlPlaneApi) => api.rights.listUnidentifiedCalls({ withinSeconds });
  const [own, cluster] = await withApi(
    context,
    options,
    async (api) => [await ask(api), await api.admin.listMembers({})] as const,
  );
  const { responses, failures } = await queryOtherReplicas(
    context,
    options,
    otherLiveReplicas(cluster),
    ask,
  );
  return {
    calls: [own, ...responses].flatMap(({ calls, replicaId }) =>
      calls.map((call) => ({ ...call, replicaId })),
    ),
    failures: failures.map(
      ({ id, reason }) => `the callers of replica ${id} are not known: ${reason}`,
    ),
  };
}
