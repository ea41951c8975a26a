import { peerService } from "./io/peers/peer-server.ts";
import type { OwnNatsReplica } from "./io/self-managed-replica.ts";
import type { OwnNatsContext } from "./start-own-nats.ts";

/** The NATS server of a replica in a self-managed cluster, and the direct checks between the replicas. */
export const ownNats = {
  // Simulations skip these steps, and should not load their adapters.
  configure: async (context: OwnNatsContext) =>
    (await import("./start-own-nats.ts")).planOwnNats(context),
  start: async (context: OwnNatsContext) =>
    (await import("./start-own-nats.ts")).startOwnNats(context),
  open: (parts: { readonly ownNats?: OwnNatsReplica | undefined }) => ({
    api: undefined,
    grpc: () => [peerService(parts.ownNats?.respond)],
  }),
};
