import type { RegionSpec } from "../../../src/apps/control-plane/regions/core/region-spec.ts";
import { startSecureCluster } from "./secure-cluster.ts";

export type TestRegion = Awaited<ReturnType<typeof startRegion>>;

/** Starts a secured one-replica cluster that other regions call `name`. It stops when the test ends. */
export async function startRegion(name: string, ...options: Parameters<typeof startSecureCluster>) {
  const cluster = await startSecureCluster(...options);
  const request = (other: string, spec: RegionSpec) => ({
    name: other,
    spec: JSON.stringify(spec),
    ownAddresses: [],
  });
  return {
    ...cluster,
    name,
    /** @returns the token */
    invite: async (other: string, spec: RegionSpec = {}, ttlSeconds = 0) =>
      (await cluster.api().regions.inviteRegion({ ...request(other, spec), ttlSeconds })).token,
    join: (other: string, token: string, spec: RegionSpec = {}, requestId = "") =>
      cluster.api().regions.joinRegion({ ...request(other, spec), token, requestId }),
    disconnect: (other: string) =>
      cluster.api().resources.deleteResource({
        name: { kind: "Region", namespace: "default", name: other },
        etag: "",
        requestId: "",
        validateOnly: false,
      }),
    /** The other regions that this region's members trust. */
    trusted: async () => (await cluster.api().identity.getAuthority({})).trust?.regions ?? [],
  };
}

/** Resolves when both control planes trust each other. By default, both regions use the same spec. */
export async function joinRegions(
  inviter: TestRegion,
  joiner: TestRegion,
  inviterSpec: RegionSpec = {},
  joinerSpec: RegionSpec = inviterSpec,
): Promise<void> {
  await joiner.join(inviter.name, await inviter.invite(joiner.name, inviterSpec), joinerSpec);
}
