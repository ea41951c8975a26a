import { z } from "zod";
import {
  ACCESS_KIND,
  type AccessSpec,
  isCallerPattern,
} from "../../../identity/core/access-rules.ts";
import { grpcPathPattern, hasGrpcRules } from "../../../identity/core/grpc-methods.ts";
import { grpcField } from "../../../routing/schema/route-schema.ts";
import { normalizePath } from "../../../shared/core/normal-path.ts";
import { SECURITY_MODES } from "../../../shared/core/trust.ts";
import type { ResourceKind } from "../resources/kind.ts";

/** The limit for each list. An agent's index keeps one bit per rule for each caller, method and path. */
const MAX_ENTRIES = 1_000;

export const listOf = <Item extends z.ZodType>(item: Item, description: string) =>
  z
    .array(item)
    .min(1, { error: "is empty, so the rule matches nothing: leave the list out" })
    .max(MAX_ENTRIES, { error: `has more than the limit of ${MAX_ENTRIES} entries` })
    .meta({ description })
    .optional();

export const callerField = z.string().refine(isCallerPattern, {
  error: 'is not a caller: write web, shop/cart, "shop/*", "*" or a SPIFFE ID of the mesh',
});

const method = z.string().regex(/^[A-Z][A-Z-]{0,31}$/, {
  error: "is not a method in capitals, like GET; leave methods out for all of them",
});

const path = z.string().superRefine((pattern, context) => {
  const fixed = pattern.replace(/\*$/, "");
  const normal = normalizePath(fixed);
  if (!/^\/[!-~]*$/.test(fixed) || /[*?#]/.test(fixed))
    context.addIssue("is not a path in ASCII without a query, like /orders or /orders/*");
  else if (normal === undefined) context.addIssue("is ambiguous, so no request matches it");
  else if (normal !== fixed)
    context.addIssue(`is not normalised, so no request matches it: write ${normal}`);
});

const rule = z
  .strictObject({
    callers: listOf(
      callerField,
      "The callers that the rule allows: service names (`web`, `shop/cart`), wildcards (`shop/*`, `*`) or SPIFFE IDs.",
    ),
    anonymous: z
      .boolean()
      .meta({
        description:
          "If true, the rule also matches unauthenticated callers, unless the security mode is strict.",
      })
      .optional(),
    methods: listOf(method, "The HTTP methods that the rule allows. Default: all methods."),
    paths: listOf(
      path,
      "The paths that the rule allows, each an exact path or a prefix that ends in `*`. Default: all paths.",
    ),
    grpc: z
      .union([grpcField, listOf(grpcField, "Several gRPC methods.").unwrap()], {
        error: "must be { service: NAME, method: NAME }, or a list of them",
      })
      .meta({
        description:
          "The gRPC methods that the rule allows, instead of `methods` and `paths`. An entry without `method` allows every method of its `service`.",
      })
      .optional(),
  })
  .refine(({ grpc, methods, paths }) => grpc === undefined || (methods ?? paths) === undefined, {
    error: "has grpc beside methods or paths: write one rule for each",
  })
  .refine(({ callers, anonymous }) => callers !== undefined || anonymous === true, {
    error: 'names no caller: add callers: [NAME], callers: ["*"] or anonymous: true',
  });

const schema = z.strictObject({
  mode: z
    .enum(SECURITY_MODES)
    .meta({ description: "Overrides the mesh-wide security mode for this service." })
    .optional(),
  audit: z
    .boolean()
    .meta({
      description:
        "If true, requests that the `allow` rules would reject are counted and logged, but still allowed.",
    })
    .optional(),
  allow: z
    .array(rule)
    .max(MAX_ENTRIES, { error: `has more than the limit of ${MAX_ENTRIES} rules` })
    .meta({
      description:
        "A request is allowed if it matches at least one of these rules. If `allow` is omitted, all requests are allowed.",
    })
    .optional(),
});

type StoredAccess = z.infer<typeof schema>;

/** Spells the gRPC methods as paths, which agents and regions of every release enforce. */
function deliveredForm({ allow, ...rest }: StoredAccess): AccessSpec {
  return {
    ...rest,
    allow: allow?.map(({ grpc, ...rule }) =>
      grpc ? { ...rule, methods: ["POST"], paths: [grpc].flat().map(grpcPathPattern) } : rule,
    ),
  };
}

export const ACCESS: ResourceKind<StoredAccess> = {
  name: ACCESS_KIND,
  description: "Access rules that define which callers may send requests to a service.",
  schema,
  isForAgents: true,
  capabilityOf: (json) => (hasGrpcRules(json) ? "access-grpc" : undefined),
  deliveredAs(json) {
    const { data } = hasGrpcRules(json) ? schema.safeParse(JSON.parse(json)) : {};
    return data && { [ACCESS_KIND]: JSON.stringify(deliveredForm(data)) };
  },
};
