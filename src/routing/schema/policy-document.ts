import { z } from "zod";
import { namespaceViolations } from "../../shared/config/document-namespace.ts";
import { type DocumentKind, parseDocuments } from "../../shared/config/yaml-documents.ts";
import { policyViolations, type ServicePolicy } from "../core/service-policy.ts";

/** Converts the object form `{ policy: adaptive, session: cookie:cart }` to `adaptive?session=cookie:cart`. */
export function balancingObjectToText(balancing: unknown): unknown {
  if (typeof balancing !== "object" || balancing === null || Array.isArray(balancing))
    return balancing;
  const { policy = "", ...parameters } = balancing as Readonly<Record<string, unknown>>;
  const pairs = Object.entries(parameters).map(([name, value]) => `${name}=${String(value)}`);
  return pairs.length === 0 ? policy : `${String(policy)}?${pairs.join("&")}`;
}

/** A policy as users write it, or as `weir policy get -o json` prints it; fields set by the server are ignored. */
export const policyDocumentSchema = z.strictObject({
  namespace: z.string().optional(),
  service: z.string().default(""),
  balancing: z.preprocess(balancingObjectToText, z.string().default("")),
  etag: z.string().default(""),
  apiVersion: z.literal("weir/v1").optional(),
  revision: z.unknown().optional(),
  changedAt: z.unknown().optional(),
  changedBy: z.unknown().optional(),
  deleted: z.literal(false).optional(),
});

const elsewhere = z
  .never({
    error:
      "is set by `weir apply`, in the spec of a `kind: Policy`; `weir policy` changes only the balancing",
  })
  .optional();

const POLICY: DocumentKind<z.infer<typeof policyDocumentSchema>> = {
  name: "a policy",
  schema: policyDocumentSchema.extend({
    weights: elsewhere,
    slowStart: elsewhere,
    ejection: elsewhere,
  }),
  example: '"service: orders" and "balancing: peak_ewma"',
};

/** A policy to apply, and the etag from its document; `""` if the document has no etag. */
export interface PolicyToApply {
  readonly policy: ServicePolicy;
  readonly etag: string;
}

/**
 * Parses the policies in YAML or JSON text. Each document is one policy or a list of policies.
 * @param path the file's path, for error messages
 * @param namespace the default for policies without a namespace
 * @param namespaceFlag the only namespace that the policies may name, if any
 * @throws MeshError INVALID_ARGUMENT that lists every invalid field with its location.
 */
export function parsePolicies(
  path: string,
  text: string,
  namespace: string,
  namespaceFlag?: string,
): PolicyToApply[] {
  return parseDocuments(path, text, POLICY, ({ service, balancing, etag, ...more }) => {
    const policy = { namespace: more.namespace ?? namespace, service, balancing };
    const violations = [
      ...namespaceViolations(more.namespace, namespaceFlag),
      ...(policyViolations(policy, "") ?? []),
    ];
    return { result: { policy, etag }, violations };
  });
}
