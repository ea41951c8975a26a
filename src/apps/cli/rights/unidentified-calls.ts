import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ControlPlaneApi } from "../../../ports/control-plane-api.ts";
import { clusterOf } from "../cluster-of.ts";
import { accessOf, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";

type Response = Awaited<ReturnType<ControlPlaneApi["rights"]["listUnidentifiedCalls"]>>;

export interface UnidentifiedCalls {
  readonly calls: readonly (Response["calls"][number] & { readonly replicaId: string })[];
  /** A sentence for each replica that could not be asked. */
  readonly failures: readonly string[];
}

/**
 * The calls on the control plane that strict mode would refuse, from all replicas.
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
    async (api) => [await ask(api), await clusterOf(api)] as const,
  );
  const failures: string[] = [];
  const askOther = async (id: string, address: string): Promise<Response[]> => {
    let api: ControlPlaneApi | undefined;
    try {
      if (address === "") throw new MeshError("UNREACHABLE", "it has no --advertise");
      api = await context.connect(address, accessOf(context, options));
      return [await ask(api)];
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      failures.push(`the callers of replica ${id} are not known: ${error.message}`);
      return [];
    } finally {
      api?.close();
    }
  };
  const others = (cluster?.members ?? []).filter(
    ({ id, state }) => id !== own.replicaId && state !== "dead" && state !== "left",
  );
  const responses = await Promise.all(others.map(({ id, address }) => askOther(id, address)));
  const calls = [own, ...responses.flat()].flatMap(({ calls, replicaId }) =>
    calls.map((call) => ({ ...call, replicaId })),
  );
  return { calls, failures };
}
