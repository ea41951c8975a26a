import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import { GRPC_SERVICES } from "../../api/services.ts";
import { type ChannelAccess, PLAIN_ACCESS } from "../../shared/grpc/client/channel-access.ts";
import { connectServices } from "./partial-api-client.ts";

/** Creates an API client that connects on its first call. @param address `host:port` */
export function connectApi(address: string, access: ChannelAccess = PLAIN_ACCESS): ControlPlaneApi {
  return connectServices(GRPC_SERVICES, address, access);
}
