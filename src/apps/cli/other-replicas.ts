import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ClusterMember, ClusterSummary } from "../../replication/cluster-status.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { accessSettingsOf, type ConnectionOptions } from "./connection.ts";
import type { CliContext } from "./context.ts";

export interface ReplicaResponses<T> {
  readonly responses: readonly T[];
  readonly failures: readonly { readonly id: string; readonly reason: string }[];
}

export function otherLiveReplicas({ members }: ClusterSummary): ClusterMember[] {
  return members.filter(({ isSelf, state }) => !isSelf && state !== "dead" && state !== "left");
}

/** Queries each replica at its advertised address. Uses the `--server` credentials, which all replicas accept. */
export async function queryOtherReplicas<T>(
  context: CliContext,
  options: ConnectionOptions,
  others: readonly ClusterMember[],
  ask: (api: ControlPlaneApi) => Promise<T>,
): Promise<ReplicaResponses<T>> {
  const askOne = async ({ id, address }: ClusterMember): Promise<ReplicaResponses<T>> => {
    const failed = (reason: string) => ({ responses: [], failures: [{ id, reason }] });
    if (address === "")
      return failed("it does not advertise an address; start it with --advertise HOST:PORT");
    let api: ControlPlaneApi | undefined;
    try {
      api = await context.connect(address, accessSettingsOf(context, options));
      return { responses: [await ask(api)], failures: [] };
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      const isAway = error.code === "UNREACHABLE" || error.code === "TIMEOUT";
      return failed(isAway ? outOfReach(id, address, error) : error.message);
    } finally {
      api?.close();
    }
  };
  const all = await Promise.all(others.map(askOne));
  return {
    responses: all.flatMap(({ responses }) => responses),
    failures: all.flatMap(({ failures }) => failures),
  };
}

/** Explains how to query a replica that only its peers can reach. Omits the usual advice to start a server. */
function outOfReach(id: string, address: string, { message }: MeshError): string {
  const [cause] = message.split("; ");
  return `${cause}. Run this where ${address} can be reached, or ask that replica through a tunnel; in Kubernetes: kubectl -n NAMESPACE port-forward pod/${id} 7400`;
}
