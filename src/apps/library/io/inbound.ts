import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import type { FilterDependencies } from "../../../proxy/filters/filter-dependencies.ts";
import { createFilterDependencies } from "../../../proxy/filters/system-dependencies.ts";
import type {
  InboundListenerSpec,
  RunningInboundListeners,
} from "../../../proxy/inbound-listener-spec.ts";
import { EndpointPools } from "../../../proxy/relay/endpoint-pools.ts";
import { openInboundListener } from "../../../proxy/relay/inbound-listener.ts";
import type { AdmissionQueues } from "../../../shared/listener/admission.ts";
import type { OpenListener } from "../../../shared/listener/listener.ts";

/** How long idle connections stay open at shutdown. Short, because callers do not reuse connections after a drain. */
const IDLE_GRACE_MS = 100;

/** Opens the connection pools and the other dependencies with which inbound listeners apply guards. */
export function openFilters(
  identity: MeshIdentity,
  stateDir: string,
): { readonly pools: EndpointPools; readonly deps: FilterDependencies } {
  const pools = new EndpointPools(identity);
  return { pools, deps: createFilterDependencies(pools, stateDir) };
}

/**
 * Opens an instance's inbound ports in this process, as a sidecar agent would.
 * @throws MeshError
 */
export async function openListeners(
  listeners: readonly InboundListenerSpec[],
  identity: MeshIdentity | undefined,
  admission: AdmissionQueues,
  takeOver: boolean,
): Promise<RunningInboundListeners> {
  const pools = new EndpointPools();
  const open: OpenListener[] = [];
  const stop = async (graceMs: number, idleGraceMs = 0): Promise<void> => {
    await Promise.all(
      open.map((listener) => listener.stop(graceMs, Math.max(idleGraceMs, IDLE_GRACE_MS))),
    );
    pools.destroy();
  };
  try {
    for (const spec of listeners)
      open.push(await openInboundListener(spec, { pools, admission, identity, takeOver }));
  } catch (error) {
    await stop(0);
    throw error;
  }
  return { addresses: open.map(({ address }) => address), stop };
}
