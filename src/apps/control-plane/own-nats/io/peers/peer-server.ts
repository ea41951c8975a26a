import { type PeerServiceServer, PeerServiceService } from "../../../../../gen/weir/v1/peer.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { unaryHandler } from "../../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../../shared/grpc/server/server.ts";
import type { SignedMessage } from "./peer-messages.ts";

/** @param respond `undefined` unless the replica runs its own NATS */
export function peerService(
  respond: ((request: SignedMessage) => Promise<SignedMessage>) | undefined,
): GrpcService {
  const handlers: PeerServiceServer = {
    checkPeer: unaryHandler((request) => {
      if (respond !== undefined) return respond(request);
      throw new MeshError(
        "INVALID_ARGUMENT",
        "this server is not a replica of a self-managed cluster",
      );
    }),
  };
  return { definition: PeerServiceService, handlers };
}
