import type { ClusterStatus } from "../../../api/registry-service.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Resources } from "../resources/resources.ts";
import type { IdentityGuard } from "./identity-guard.ts";
import { identityService } from "./io/api/identity-server.ts";
import { AUTHORITY, authorityStore } from "./resource-authority-store.ts";
import type { IdentityContext, StartedIdentity } from "./start-identity.ts";

export interface IdentityParts extends Partial<Pick<StartedIdentity, "ca" | "unjoined">> {
  readonly resources: Resources;
  readonly admin: { cluster(): ClusterStatus | undefined };
  readonly watches: WatchSessions;
  readonly guard: IdentityGuard;
  readonly log: Log;
  readonly fenced?: (reason: string) => void;
}

/** The cluster's CA. It starts from local files, because the ports and NATS need it, and then syncs with the store. */
export const identity = {
  kinds: [AUTHORITY],
  // Simulations skip this step, and should not load its adapters.
  start: async (context: IdentityContext) =>
    (await import("./start-identity.ts")).startIdentity(context),
  open(parts: IdentityParts) {
    const { ca, unjoined, resources, guard, log, fenced = () => undefined } = parts;
    unjoined?.follow(resources.store, log, fenced);
    ca?.whenRevoked(fenced);
    ca?.start(authorityStore(resources), () => replicasOf(parts));
    return { api: undefined, grpc: () => [identityService({ ca, guard, log })] };
  },
};

function replicasOf({ admin, watches }: IdentityParts): { ids: string[]; addresses: string[] } {
  const alive = admin
    .cluster()
    ?.members.filter(({ state, isSelf }) => !isSelf && state !== "dead" && state !== "left");
  const addresses = watches.peers().map(({ address }) => address);
  return { ids: (alive ?? []).map(({ id }) => id), addresses };
}
