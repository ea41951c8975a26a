import { EndpointPools } from "../../../io/proxy/endpoint-pools.ts";
import { type InboundListener, openInbound } from "../../../io/proxy/inbound-listener.ts";
import type { InboundEntrance, OpenEntrances } from "../../../ports/inbound-entrance.ts";
import type { MeshIdentity } from "../../../ports/mesh-identity.ts";

/** After a drain no caller is about to use an idle connection. */
const IDLE_GRACE_MS = 100;

/** Opens the inbound ports of one instance in this process, as an agent beside it would. @throws MeshError */
export async function openEntrances(
  entrances: readonly InboundEntrance[],
  identity: MeshIdentity | undefined,
): Promise<OpenEntrances> {
  const pools = new EndpointPools();
  const open: InboundListener[] = [];
  const stop = async (graceMs: number): Promise<void> => {
    await Promise.all(open.map((listener) => listener.stop(graceMs, IDLE_GRACE_MS)));
    pools.destroy();
  };
  try {
    for (const entrance of entrances) open.push(await openInbound(entrance, { pools, identity }));
  } catch (error) {
    await stop(0);
    throw error;
  }
  return { addresses: open.map(({ address }) => address), stop };
}
