import { Client, type ClientOptions } from "@grpc/grpc-js";
import type { PartialApi, ServiceApis } from "../../api/control-plane-api.ts";
import type { GRPC_SERVICES } from "../../api/services.ts";
import { RightsServiceService } from "../../gen/weir/v1/rights.ts";
import {
  createUnaryCaller,
  unaryApi,
  withProbeAfterPause,
} from "../../shared/grpc/client/api-call.ts";
import type { ChannelAccess } from "../../shared/grpc/client/channel-access.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";

type Service = (typeof GRPC_SERVICES)[keyof ServiceApis];

const CHANNEL: ClientOptions = {
  // No retries: a command reports a failure immediately, and the user decides whether to retry.
  "grpc.enable_retries": 0,
  // A page of instances, or a batch of previous resource specs, can exceed grpc-js's default limit of 4 MiB.
  "grpc.max_receive_message_length": 64 * 1024 * 1024,
};

/** Creates a client for the given services, which connects on its first call. @param address `host:port` */
export function connectServices<Name extends keyof ServiceApis>(
  wanted: Pick<typeof GRPC_SERVICES, Name>,
  address: string,
  access: ChannelAccess,
): PartialApi<Name> {
  const client = new Client(address, access.credentials(), CHANNEL);
  const plain = createUnaryCaller(client, address, access);
  // `getCaller` needs no permission, so the probe adds no denial to the audit log.
  const { getCaller } = unaryApi(RightsServiceService, plain);
  const call = withProbeAfterPause(plain, () => getCaller({}), systemClock);
  const services = Object.entries<Service>(wanted).map(([name, { definition, methods }]) => [
    name,
    unaryApi(definition, call, methods),
  ]);
  return { ...Object.fromEntries(services), close: () => client.close() };
}
