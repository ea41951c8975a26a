import { isIP, SocketAddress } from "node:net";
import { z } from "zod";
import type { MaintenanceTarget } from "../../../api/maintenance-service.ts";
import { hash64 } from "../../../shared/core/hash.ts";
import {
  DEFAULT_NAMESPACE,
  isInstanceId,
  type ServiceKey,
  serviceKey,
  splitServiceKey,
} from "../../../shared/core/names.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { isAddressPattern } from "../rights/addresses.ts";

const MAX_ADDRESSES = 32;
export const MAX_REASON = 500;

const host = z
  .string()
  .max(253)
  .refine((text) => !text.includes("*") && isAddressPattern(text), {
    error: "must be an IP address, a network, or a host name in lower case",
  });

const service = z.string().regex(/^[a-z0-9-]{1,63}\/[a-z0-9-]{1,63}$/, "must be NAMESPACE/SERVICE");

const schema = z
  .strictObject({
    machine: host
      .optional()
      .meta({ description: "The address of a machine whose instances are out of service." }),
    addresses: z
      .array(host)
      .max(MAX_ADDRESSES, `has more than the limit of ${MAX_ADDRESSES}`)
      .optional()
      .meta({ description: "Further addresses of the machine." }),
    services: z
      .array(service)
      .optional()
      .meta({ description: "Limits a machine's record to these services. Default: all." }),
    isNodeMaintenance: z.literal(true).optional().meta({
      description:
        "Set if Consul's API has started a machine's record, and then shows it as node maintenance.",
    }),
    service: service
      .optional()
      .meta({ description: "The service of `instance`, as NAMESPACE/SERVICE." }),
    instance: z
      .string()
      .refine(isInstanceId, "is not an instance id")
      .optional()
      .meta({ description: "The ID of an instance that is out of service." }),
    override: z
      .strictObject({ api: z.enum(["Consul", "Eureka"]), firstRegistered: z.int() })
      .optional()
      .meta({
        description:
          "Set for a call of another registry's API. The record ends when this registration or a later one is removed.",
      }),
    reason: z
      .string()
      .max(MAX_REASON, `has more than the limit of ${MAX_REASON} characters`)
      .meta({ description: "The operator's note." }),
    startedBy: z.string().meta({ description: "The caller that started the maintenance." }),
    startedAt: z.iso.datetime().meta({ description: "When the maintenance started." }),
  })
  .refine(
    ({ machine, service, instance }) =>
      machine === undefined
        ? service !== undefined && instance !== undefined
        : (service ?? instance) === undefined,
    { error: "needs either machine, or service and instance" },
  );

export type MaintenanceSpec = z.output<typeof schema>;

export const MAINTENANCE: ResourceKind<MaintenanceSpec> = {
  name: "Maintenance",
  description:
    "A machine or an instance ID that is out of service until an operator ends the maintenance.",
  schema,
  isForAgents: false,
  scope: "mesh",
  maxCount: 1_000,
  writtenBy: "weir maintenance",
};

/** Gives each spelling of an address one form. */
export function normalisedHost(text: string): string {
  const host = text.toLowerCase().replace(/^\[(.*)\]$|\.$/, "$1");
  if (isIP(host) !== 6) return host;
  return new SocketAddress({ address: host, family: "ipv6" }).address.replace(
    /^::ffff:(?=\d+\.)/,
    "",
  );
}

/** Returns the namespace and name of a target's resource. The hash keeps apart the names that are not DNS labels. */
export function resourceNameOf(target: MaintenanceTarget): ServiceKey {
  const { namespace, service } =
    typeof target === "string"
      ? { namespace: DEFAULT_NAMESPACE, service: "machine" }
      : splitServiceKey(target.service);
  const text = typeof target === "string" ? `machine:${target}` : `${service}/${target.instanceId}`;
  return serviceKey(
    namespace,
    `${text
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, "-")
      .slice(0, 48)}-${hash64(text).toString(36)}`,
  );
}
