import type { Log } from "../shared/log/log.ts";
import type { ClientDependencies } from "./client-dependencies.ts";
import type { ControlPlaneAccessSettings } from "./control-plane-access.ts";
import { createDependenciesWithApi } from "./dependencies-with-api.ts";
import { connectApi } from "./grpc/api-client.ts";

/** @throws MeshError INVALID_ARGUMENT for unusable credentials */
export function createClientDependencies(
  settings: ControlPlaneAccessSettings,
  softwareVersion: string,
  log: Log,
): Required<ClientDependencies> {
  return createDependenciesWithApi(connectApi, settings, softwareVersion, log);
}
