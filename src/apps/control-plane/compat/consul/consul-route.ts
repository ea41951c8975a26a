import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { ReplicaAddress } from "../../../../shared/grpc/client/destination.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import type { OwnDatacenter } from "../datacenter.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import type { ConsulAgent, ConsulRequestSender } from "./consul-agent.ts";
import { callerMachineOf } from "./machines.ts";
import type { ConsulManagerOptions, ConsulServiceManager } from "./service-manager.ts";

export interface ConsulApiOptions
  extends Pick<ConsulManagerOptions, "registry" | "clock" | "contact"> {
  readonly softwareVersion: string;
  readonly datacenter: OwnDatacenter;
  /** Returns the replicas that have an address. The API lists them as Consul servers. */
  readonly replicas: () => readonly ReplicaAddress[];
  /** Compiles a regular expression that runs in linear time, because the pattern comes from a client. */
  readonly linearRegExp: (source: string) => RegExp;
  readonly agent: ConsulAgent;
  readonly serviceManager: Pick<ConsulServiceManager, "kept">;
  /** The host at which others reach this machine. */
  readonly host: string;
}

/** @param name the rest of the path: a name, an ID, or `""` */
export type ConsulRoute = (
  request: RegistryHttpRequest,
  name: string,
) => HttpAnswer | Promise<HttpAnswer>;

/** @throws MeshError INVALID_ARGUMENT */
export function checkDatacenter({ datacenter }: ConsulApiOptions, asked: string): void {
  const why = datacenter.whyRefused(asked);
  if (why !== undefined) throw new MeshError("INVALID_ARGUMENT", why);
}

export function requestSenderOf(
  request: RegistryHttpRequest,
  { host }: ConsulApiOptions,
): ConsulRequestSender {
  return { caller: request.caller, signal: request.signal, origin: callerMachineOf(request, host) };
}
