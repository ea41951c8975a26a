import { isUpstreamAddress } from "../../../routing/core/upstream.ts";
import type { LocalNetwork } from "../../../shared/network/local-network-types.ts";
import type { ApplicationConfig } from "../application/config.ts";

/** Warns if another agent's upstream listener occupies an application port. A bind error would not name the cause. */
export async function takenPortWarnings(
  { instances }: ApplicationConfig,
  network: LocalNetwork,
): Promise<string[]> {
  const warnings: string[] = [];
  for (const { port } of instances.flatMap(({ instance }) => instance.ports)) {
    const holder = (await network.listeningAt?.(port))?.find(isUpstreamAddress);
    if (holder !== undefined)
      warnings.push(
        `another agent listens on ${holder}:${port} for an upstream, so the program cannot listen on all addresses at that port. ` +
          "Let it listen on 127.0.0.1, start it before that agent, or give that agent --capture",
      );
  }
  return warnings;
}
