import { Client, type ClientOptions } from "@grpc/grpc-js";
import type { ControlPlaneApi, ServiceApis } from "../../api/control-plane-api.ts";
import { GRPC_SERVICES } from "../../api/services.ts";
import {
  createUnaryCaller,
  unaryApi,
  withProbeAfterPause,
} from "../../shared/grpc/client/api-call.ts";
import { type ChannelAccess, PLAIN_ACCESS } from "../../shared/grpc/client/channel-access.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";

const CHANNEL: ClientOptions = {
  // No retries: a command reports a failure immediately, and the user decides whether to retry.
  "grpc.enable_retries": 0,
  // A page of instances, or a batch of previous resource specs, can exceed grpc-js's default limit of 4 MiB.
  "grpc.max_receive_message_length": 64 * 1024 * 1024,
};

/** Creates an API client that connects on its first call. @param address `host:port` */
export function connectApi(address: string, access: ChannelAccess = PLAIN_ACCESS): ControlPlaneApi {
  const client = new Client(address, access.credentials(), CHANNEL);
  const plain = createUnaryCaller(client, address, access);
  // `getCaller` needs no permission, so the probe adds no denial to the audit log.
  const { getCaller } = unaryApi(GRPC_SERVICES.rights.definition, plain);
  const call = withProbeAfterPause(plain, () => getCaller({}), systemClock);
  const services = Object.entries(GRPC_SERVICES).map(([name, { definition, methods }]) => [
    name,
    unaryApi(definition, call, methods),
  ]);
  return { ...(Object.fromEntries(services) as ServiceApis), close: () => client.close() };
}
