import { randomUUID } from "node:crypto";
import type { MeshIdentity } from "../identity/mesh-identity.ts";
import { newFastRandom } from "../shared/core/fast-random.ts";
import type { ChannelAccess } from "../shared/grpc/client/channel-access.ts";
import type { Log } from "../shared/log/log.ts";
import { systemNameResolver } from "../shared/network/host-lookup.ts";
import { systemClock } from "../shared/timing/system-clock.ts";
import type { StreamDependencies } from "./client-dependencies.ts";
import type { ControlPlaneAccessSettings } from "./control-plane-access.ts";
import { grpcAttachSource } from "./grpc/attach-client.ts";
import { grpcWatchSource } from "./grpc/watch-client.ts";
import { openControlPlaneAccess } from "./open-control-plane-access.ts";

/**
 * Creates a client's dependencies. The caller supplies the API client, and so decides which services the program loads.
 * @throws MeshError INVALID_ARGUMENT for unusable credentials
 */
export function createDependenciesWithApi<Api>(
  connectApi: (address: string, access: ChannelAccess) => Api,
  settings: ControlPlaneAccessSettings,
  softwareVersion: string,
  log: Log,
): Required<StreamDependencies> & { readonly openApi: (address: string) => Api } {
  const access = openControlPlaneAccess(settings, systemClock, log);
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
