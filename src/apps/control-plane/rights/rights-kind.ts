import { z } from "zod";
import type { ResourceKind } from "../resources/kind.ts";
import { isAddressPattern } from "./addresses.ts";
import { GRANTED_VERBS, type RightsSpec } from "./core/rulebook.ts";

/** Limited because every request is compared with every grant. */
const MAX_RULES = 256;

const NAME = "[a-z0-9][-a-z0-9]{0,62}";
const SEGMENT = "[A-Za-z0-9._-]{1,128}";

const identity = z
  .string()
  .regex(
    new RegExp(
      `^(service/(\\*|${NAME}/(\\*|${NAME}))|(reader|operator|replica)/(\\*|${SEGMENT})|caller/[!-~]{1,256})$`,
    ),
    "must be service/NAMESPACE/NAME, reader/NAME, operator/NAME, replica/NAME or caller/NAME, or end in /* for several",
  );

const target = z
  .string()
  .regex(
    new RegExp(`^(\\*|${NAME}/(\\*|${NAME}))$`),
    'must be NAMESPACE/SERVICE, NAMESPACE/* or "*"',
  );

const some = <Item extends z.ZodType>(item: Item) =>
  z.array(item).min(1, "is empty").max(MAX_RULES);

const rules = <Rule extends z.ZodType>(rule: Rule, description: string) =>
  z.array(rule).max(MAX_RULES).optional().meta({ description });

const verb = z.enum(GRANTED_VERBS, { error: `must be one of ${GRANTED_VERBS.join(", ")}` });

const grant = z
  .strictObject({ to: some(identity), verbs: some(verb), on: some(target) })
  .refine(({ verbs, on }) => !verbs.includes("inspect") || on.includes("*"), {
    error: 'inspect is about the servers, not a service: grant it on "*"',
  });

const address = z
  .string()
  .refine(isAddressPattern, 'must be a network, a host name, *.SUFFIX, peer, unix or "*"');

const portIdentity = z
  .string()
  .regex(
    new RegExp(`^(service/${NAME}/${NAME}|reader/${SEGMENT})$`),
    "must be reader/NAME or service/NAMESPACE/NAME",
  )
  .optional();

const schema = z.strictObject({
  grants: rules(
    grant,
    "Permissions granted to identities in addition to the permissions of their roles.",
  ),
  addresses: rules(
    z.strictObject({ for: some(identity), allow: some(address) }),
    "The hosts that identities may use as instance addresses or health check targets. Replaces the default restriction.",
  ),
  quotas: rules(
    z.strictObject({
      for: some(identity),
      instances: z.int().min(0).optional(),
      streams: z.int().min(0).optional(),
      requestsPerSecond: z.int().min(1).optional(),
    }),
    "Quotas that replace the default quotas for each listed identity.",
  ),
  ports: z.strictObject({ dns: portIdentity, nacos: portIdentity }).optional().meta({
    description:
      "The identities assigned to unauthenticated clients of the DNS and Nacos listeners.",
  }),
  discovery: z.enum(["mesh", "namespace"]).optional().meta({
    description:
      "Whether identities with the role `service` may watch the whole mesh or only their own namespace. Default: mesh.",
  }),
});

export const RIGHTS: ResourceKind<RightsSpec> = {
  name: "Rights",
  description:
    "Control plane permissions that identities have in addition to the permissions of their roles.",
  schema,
  isForAgents: false,
  scope: "mesh",
};
