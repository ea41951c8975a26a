import { GatewayServiceService } from "../gen/weir/v1/gateway.ts";
import * as registry from "../gen/weir/v1/registry.ts";
import type { ValueOf } from "../shared/wire/shape.ts";
import {
  DRAIN_REPORT_CODEC,
  DRAIN_REQUEST_CODEC,
  INSTANCE_VIEW_CODEC,
  LEASE_GRANT_CODEC,
  REGISTRATION_CODEC,
  RENEW_RESPONSE_CODEC,
  serviceSummaryFromWire,
} from "./registry.ts";

/** Added to a drain's deadline to get the RPC timeout, so that a DEADLINE response arrives in time. */
const DRAIN_GRACE_MS = 5_000;

/** The part of `GRPC_SERVICES` that agents and gateways call. It is separate so that they do not load the other services. */
export const AGENT_SERVICES = {
  registry: {
    definition: registry.RegistryServiceService,
    methods: {
      register: { write: REGISTRATION_CODEC.write, read: LEASE_GRANT_CODEC.read },
      renew: { read: RENEW_RESPONSE_CODEC.read },
      drain: {
        write: DRAIN_REQUEST_CODEC.write,
        read: DRAIN_REPORT_CODEC.read,
        timeoutMs: ({ deadlineMs }: ValueOf<typeof DRAIN_REQUEST_CODEC>) =>
          deadlineMs + DRAIN_GRACE_MS,
      },
      listServices: {
        read: ({ services }: registry.ListServicesResponse) => ({
          services: services.map(serviceSummaryFromWire),
        }),
      },
      listInstances: {
        read: ({ instances }: registry.ListInstancesResponse) => ({
          instances: instances.map(INSTANCE_VIEW_CODEC.read),
        }),
      },
    },
  },
  gateways: { definition: GatewayServiceService, methods: {} },
};
