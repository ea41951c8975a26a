import { z } from "zod";
import { type DocumentKind, parseDocuments } from "../../shared/config/yaml-documents.ts";
import { parseHostPort } from "../../shared/core/host-port.ts";
import type { FieldViolation } from "../../shared/core/mesh-error.ts";
import { DEFAULT_NAMESPACE } from "../../shared/core/names.ts";
import { prefixMatch, sortByPrecedence } from "../core/request-match.ts";
import { clusterName, parseResourceName } from "../core/xds-resource-name.ts";

const route = z.strictObject({
  host: z.string().min(1).default("*"),
  /** Matches whole segments: `/orders` matches `/orders/7`, but not `/orders7`. */
  path: z.string().startsWith("/", "must begin with /").default("/"),
  service: z.string(),
  strip_path: z.boolean().default(false),
});

const certificate = z.strictObject({ certificate: z.string().min(1), key: z.string().min(1) });

const schema = z.strictObject({
  gateway: z.string().min(1),
  listen: z.string(),
  tls: z.union([certificate, z.array(certificate)]).optional(),
  /** Some servers read `X_User` as `X-User`, which lets a client forge a header that a proxy set. */
  underscores_in_headers: z.enum(["reject", "drop", "allow"]).default("reject"),
  /** A server that decodes `%2F` may see a different path from the path that was routed. */
  escaped_slashes: z.enum(["redirect", "reject", "decode", "keep"]).default("redirect"),
  routes: z.array(route).min(1).optional(),
  /** An alternative to `routes`: the service whose `Route` rules the proxy receives from Weir. */
  rules_of: z.string().optional(),
});

type GatewayDocument = z.infer<typeof schema>;

const GATEWAY: DocumentKind<GatewayDocument> = {
  name: "a gateway",
  schema,
  example: '"gateway: edge", "listen: 0.0.0.0:8080" and "routes: [{ service: orders }]"',
};

/** Routes the requests for a host and a path prefix to one cluster. */
export interface GatewayRoute {
  /** `*` matches any host; `*.example.com` matches all subdomains. */
  readonly host: string;
  /** The path prefix, without a trailing slash; `""` matches all paths. */
  readonly path: string;
  readonly cluster: string;
  readonly stripsPath: boolean;
}

export interface Gateway {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** The certificate and key files on the proxy's machine, selected by SNI. Empty for plaintext. */
  readonly certificates: readonly { readonly certificate: string; readonly key: string }[];
  readonly underscoresInHeaders: GatewayDocument["underscores_in_headers"];
  readonly escapedSlashes: GatewayDocument["escaped_slashes"];
  /** The routes, in order of precedence. */
  readonly routes: readonly GatewayRoute[];
  /** The cluster name of the service whose rules the gateway follows. If set, `routes` is empty. */
  readonly rulesOf?: string;
}

function clusterOf(
  service: string,
  namespace: string,
  field: string,
  violations: FieldViolation[],
): string {
  const parsed = parseResourceName(service, namespace);
  if (typeof parsed === "string") violations.push({ field, description: parsed });
  else if (parsed.port !== undefined)
    violations.push({ field, description: "a proxy takes the port that fits; leave its name out" });
  return typeof parsed === "string" ? "" : clusterName(parsed);
}

/** Sorts the routes by path precedence only. In a gateway file, the path matters more than the host. */
function byPath(routes: readonly GatewayRoute[]): GatewayRoute[] {
  return sortByPrecedence(routes.map((one) => prefixMatch(one, one.path))).map(
    ({ target }) => target,
  );
}

/**
 * @param path the file's path, for error messages
 * @param namespace the namespace of services that name none
 * @throws MeshError INVALID_ARGUMENT that names every invalid field
 */
export function parseGateways(
  path: string,
  text: string,
  namespace: string = DEFAULT_NAMESPACE,
): Gateway[] {
  return parseDocuments(path, text, GATEWAY, (document) => {
    const { gateway, listen, tls = [], routes = [], rules_of: rulesOf } = document;
    const violations: FieldViolation[] = [];
    const { host = "", port = 0 } = parseHostPort(listen) ?? {};
    if (port === 0) {
      violations.push({
        field: "listen",
        description: "write ADDRESS:PORT, for example 0.0.0.0:8080",
      });
    }
    if ((routes.length === 0) === (rulesOf === undefined))
      violations.push({ field: "routes", description: "give either routes or rules_of" });
    const known = routes.map(({ host, service, strip_path: stripsPath, ...more }, i) => {
      const cluster = clusterOf(service, namespace, `routes.${i}.service`, violations);
      return { host, path: more.path.replace(/\/+$/, ""), cluster, stripsPath };
    });
    const result = {
      name: gateway,
      address: host,
      port,
      certificates: [tls].flat(),
      underscoresInHeaders: document.underscores_in_headers,
      escapedSlashes: document.escaped_slashes,
      routes: byPath(known),
      ...(rulesOf !== undefined && {
        rulesOf: clusterOf(rulesOf, namespace, "rules_of", violations),
      }),
    };
    return { result, violations };
  });
}
