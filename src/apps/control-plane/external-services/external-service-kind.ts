import { z } from "zod";
import {
  EXTERNAL_SERVICE_KIND,
  type ExternalServiceSpec,
  type ExternalUrl,
  expandEndpointSpec,
  parseExternalUrl,
} from "../../../shared/core/external-service.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import { MAX_PRIORITY, MAX_WEIGHT } from "../../../shared/core/validate-instance.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { caSchema, caViolations } from "../service-access/backend-tls-kind.ts";

const MAX_ENDPOINTS = 100;

const url = z.string().max(1_000).meta({
  description: "SCHEME://HOST[:PORT], with the scheme https, http, grpcs, grpc, tls or tcp.",
});

const endpoint = z.strictObject({
  url,
  weight: z
    .int()
    .min(0)
    .max(MAX_WEIGHT)
    .meta({ description: "The endpoint's share within its priority. Default: 100." })
    .optional(),
  priority: z
    .int()
    .min(0)
    .max(MAX_PRIORITY)
    .meta({ description: "Endpoints with a larger number are backups. Default: 0." })
    .optional(),
  metadata: z
    .record(z.string().min(1).max(128), z.string().max(512))
    .meta({ description: "Labels by which a Route selects the endpoint." })
    .optional(),
});

const schema = z
  .strictObject({
    endpoints: z
      .array(z.union([url, endpoint]))
      .min(1)
      .max(MAX_ENDPOINTS)
      .meta({ description: "The addresses of the service." }),
    ca: caSchema,
  })
  .superRefine(({ endpoints, ca }, context) => {
    const earlier: ExternalUrl[] = [];
    for (const [index, one] of endpoints.entries()) {
      const parsed = parseExternalUrl(expandEndpointSpec(one).url);
      const message = typeof parsed === "string" ? parsed : whyUnfit(parsed, earlier, ca);
      const path = ["endpoints", index, ...(typeof one === "string" ? [] : ["url"])];
      if (message !== undefined) context.addIssue({ code: "custom", path, message });
      if (typeof parsed !== "string") earlier.push(parsed);
    }
  });

function whyUnfit(
  { id, protocol, isTls }: ExternalUrl,
  earlier: readonly ExternalUrl[],
  ca: string | undefined,
): string | undefined {
  if (earlier.some((one) => one.id === id)) return "repeats the host and port of another endpoint";
  if (protocol !== (earlier[0]?.protocol ?? protocol))
    return "has another protocol than the first endpoint; use one ExternalService each for HTTP, gRPC and TCP";
  if (ca !== undefined && !isTls)
    return "has no TLS, so ca cannot apply; use https://, grpcs:// or tls://, or give the CA to the database client instead";
  return undefined;
}

export const EXTERNAL_SERVICE: ResourceKind<ExternalServiceSpec> = {
  name: EXTERNAL_SERVICE_KIND,
  description:
    "The endpoints of a service that cannot register itself, such as a managed database or an outside API.",
  schema,
  isForAgents: true,
  violationsFor: caViolations,
  needsNoInstances: () => true,
  excludesInstances: true,
  whyInvalidName: ({ namespace, name }) =>
    splitImportKey(serviceKey(namespace, name)) &&
    "has the form of a service that is imported from another region",
};
