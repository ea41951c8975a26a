import { randomUUID } from "node:crypto";
import { newFastRandom } from "../core/model/fast-random.ts";
import type { ClientDependencies } from "../ports/client-dependencies.ts";
import type { ControlPlaneAccessSettings } from "../ports/control-plane-access.ts";
import type { Log } from "../ports/log.ts";
import type { MeshIdentity } from "../ports/mesh-identity.ts";
import { controlPlaneAccess } from "./control-plane-access.ts";
import { connectApi } from "./grpc/client/api-client.ts";
import { grpcAttachSource } from "./grpc/client/attach-client.ts";
import { grpcWatchSource } from "./grpc/client/watch-client.ts";
import { systemNameResolver } from "./host-lookup.ts";
import { systemClock } from "./system-clock.ts";

/**
 * Creates the gRPC-based dependencies of a control plane client. @throws MeshError INVALID_ARGUMENT for unusable
 * credentials
 */
export function clientDependencies(
  settings: ControlPlaneAccessSettings,
  softwareVersion: string,
  log: Log,
): Required<ClientDependencies> {
  const access = controlPlaneAccess(settings, systemClock, log);
  return {
    softwareVersion,
    clock: systemClock,
    random: newFastRandom(Math.floor(Math.random() * 2 ** 32)),
    log,
    newId: randomUUID,
    watchSource: grpcWatchSource(access),
    attachSource: grpcAttachSource(access),
    usesListedReplicas: access.usesListedReplicas,
    onRenewal: (listener) => onRenewal(settings.member, listener),
    nameResolver: systemNameResolver,
    openApi: (address) => connectApi(address, access),
  };
}

function onRenewal(member: MeshIdentity | undefined, listener: () => void): () => void {
  if (member === undefined) return () => undefined;
  let known = member.svids();
  return member.onChange(() => {
    if (member.svids() !== known) listener();
    known = member.svids();
  });
}
