import { z } from "zod";
import {
  NAMESPACE_ACCESS_KIND,
  type NamespaceAccessSpec,
  withNamespaceAccess,
} from "../../../identity/core/namespace-access.ts";
import { isName } from "../../../shared/core/names.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { callerField, listOf } from "./access-kind.ts";

/** The exceptions are copied into the record of every service in the namespace. */
const MAX_EXCEPTIONS = 100;

const exception = z
  .strictObject({
    callers: listOf(
      callerField.refine((text) => !isName(text), {
        error:
          'names a service of the same namespace, which needs no exception: write NAMESPACE/SERVICE or "NAMESPACE/*"',
      }),
      "The callers from outside the namespace: services (`shop/cart`), wildcards (`shop/*`, `*`) or SPIFFE IDs.",
    ),
    anonymous: z
      .boolean()
      .meta({
        description:
          "If true, the exception also covers unauthenticated callers, unless the security mode is strict.",
      })
      .optional(),
    services: listOf(
      z
        .string()
        .refine(isName, { error: "is not a service name without a namespace, like orders" }),
      "The services of the namespace that the callers may reach. Default: all services.",
    ),
  })
  .refine(({ callers, anonymous }) => callers !== undefined || anonymous === true, {
    error: "names no caller: add callers: [NAMESPACE/SERVICE] or anonymous: true",
  });

const schema = z.strictObject({
  exceptions: z
    .array(exception)
    .max(MAX_EXCEPTIONS, { error: `has more than the limit of ${MAX_EXCEPTIONS} exceptions` })
    .meta({
      description:
        "The calls that may enter the namespace. Each service's Access rules still apply to them.",
    })
    .optional(),
});

export const NAMESPACE_ACCESS: ResourceKind<NamespaceAccessSpec> = {
  name: NAMESPACE_ACCESS_KIND,
  description: "Denies calls into a namespace from all other namespaces, with exceptions.",
  schema,
  isForAgents: false,
  scope: "namespace",
  // A spec that this release cannot read grants no exceptions, because an unknown field may restrict them.
  applyToService: ({ spec, revision }, service, resources) =>
    withNamespaceAccess(
      schema.safeParse(JSON.parse(spec)).data ?? {},
      revision,
      service,
      resources,
    ),
};
