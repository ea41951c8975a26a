import { z } from "zod";
import { parseHostPort } from "../../../shared/core/host-port.ts";
import { DEFAULT_NAMESPACE } from "../../../shared/core/names.ts";
import {
  isRegionName,
  isServicePattern,
  MAX_REGION_NAME_LENGTH,
  MAX_REGIONS,
} from "../../../shared/core/regions.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { isHostAllowedByDefault } from "../rights/addresses.ts";
import { REGION_KIND, type RegionSpec } from "./core/region-spec.ts";

/** Each service is compared with every pattern, and `callers` is copied into the record of each exported service. */
const MAX_PATTERNS = 256;

const MAX_ADDRESSES = 16;

export const servicePatterns = z
  .array(
    z.string().refine(isServicePattern, {
      error: 'does not name services: write orders, shop/cart, "shop/*" or "*"',
    }),
  )
  .max(MAX_PATTERNS, { error: `has more than the limit of ${MAX_PATTERNS} entries` });

export const regionAddress = z
  .string()
  .max(300)
  .refine((text) => (parseHostPort(text)?.port ?? 0) > 0, { error: "is not HOST:PORT" })
  .refine((text) => isHostAllowedByDefault(parseHostPort(text)?.host ?? "", "127.0.0.1"), {
    error: "is a wildcard, link-local, metadata or multicast address; give a routable address",
  });

/** Selects the addresses that a `Region` can store. */
export function dialableAddresses(addresses: readonly string[]): string[] {
  return addresses.filter((one) => regionAddress.safeParse(one).success).slice(0, MAX_ADDRESSES);
}

const schema = z.strictObject({
  export: servicePatterns.optional().meta({
    description: "The local services that the region may discover and call. Default: none.",
  }),
  callers: servicePatterns.optional().meta({
    description: "The region's services that may call the exported services. Default: all.",
  }),
  failover: servicePatterns.optional().meta({
    description:
      "The local services that may fail over to the region. A wildcard skips TCP services. Default: none.",
  }),
  priority: z.int().min(0).max(1_000).optional().meta({
    description: "Requests fail over to regions with lower numbers first. Default: 1.",
  }),
  addresses: z
    .array(regionAddress)
    .max(MAX_ADDRESSES, { error: `has more than the limit of ${MAX_ADDRESSES} addresses` })
    .optional()
    .meta({
      description:
        "The addresses of the region's control plane or relay. Default: the stored addresses, or else those that the region announces. With an empty list, nothing is imported.",
    }),
  relay: regionAddress.optional().meta({
    description:
      "The address at which the region reaches this cluster's relay. Default: the region connects directly.",
  }),
});

export const REGION: ResourceKind<RegionSpec> = {
  name: REGION_KIND,
  description: "The services that this cluster shares with another region.",
  schema,
  isForAgents: false,
  scope: "mesh",
  needsIdentityPermission: true,
  affectsAllServices: true,
  maxCount: MAX_REGIONS,
  // Losing the addresses would discard the imports, and cut the link over which the region announces them.
  inherit: (spec, { addresses }) => (addresses?.length ? { addresses, ...spec } : spec),
  whyInvalidName({ namespace, name }) {
    if (namespace !== DEFAULT_NAMESPACE)
      return "a Region applies to the whole cluster; leave out the namespace";
    if (isRegionName(name)) return undefined;
    return `a region's name has 1 to ${MAX_REGION_NAME_LENGTH} lowercase letters, digits and single hyphens, such as eu-west`;
  },
};
