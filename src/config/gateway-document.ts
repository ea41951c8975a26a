import { z } from "zod";
import { parseHostPort } from "../core/model/host-port.ts";
import type { FieldViolation } from "../core/model/mesh-error.ts";
import { inPrecedence, prefixMatch } from "../core/routing/request-match.ts";
import { clusterName, parseResourceName } from "../core/xds/resource-name.ts";
import { type DocumentKind, parseDocuments } from "./yaml-documents.ts";

const route = z.strictObject({
  /** Any host when left out. */
  host: z.string().min(1).default("*"),
  /** Whole segments: `/orders` takes `/orders/7`, not `/orders7`. */
  path: z.string().startsWith("/", "must begin with /").default("/"),
  service: z.string(),
  /** Removes the path before the request is passed on. */
  strip_path: z.boolean().default(false),
});

const certificate = z.strictObject({ certificate: z.string().min(1), key: z.string().min(1) });

const schema = z.strictObject({
  gateway: z.string().min(1),
  listen: z.string(),
  tls: z.union([certificate, z.array(certificate)]).optional(),
  /** Some servers read `X_User` as `X-User`, which lets a client forge a header that a proxy set. */
  underscores_in_headers: z.enum(["reject", "drop", "allow"]).default("reject"),
  /** A server that decodes `%2F` may see another path than the one that was routed. */
  escaped_slashes: z.enum(["redirect", "reject", "decode", "keep"]).default("redirect"),
  routes: z.array(route).min(1).optional(),
  /** In place of `routes`: the rules of this service's `Route`, which the proxy gets from Weir. */
  rules_of: z.string().optional(),
});

type GatewayDocument = z.infer<typeof schema>;

const GATEWAY: DocumentKind<GatewayDocument> = {
  name: "a gateway",
  schema,
  fields: [schema, certificate, route].flatMap(({ shape }) => Object.keys(shape)),
  example: '"gateway: edge", "listen: 0.0.0.0:8080" and "routes: [{ service: orders }]"',
};

/** Requests of a host and a path go to one cluster. */
export interface GatewayRoute {
  /** `*` for any; `*.example.com` for all below that name. */
  readonly host: string;
  /** Without a slash at its end; `""` for all. */
  readonly path: string;
  readonly cluster: string;
  readonly stripsPath: boolean;
}

/** A port of a front proxy. */
export interface Gateway {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** Files on the proxy's machine; it chooses by the name that a client asks for. Empty for plaintext. */
  readonly certificates: readonly { readonly certificate: string; readonly key: string }[];
  /** What happens to a request with `_` in the name of a header. */
  readonly underscoresInHeaders: GatewayDocument["underscores_in_headers"];
  /** What happens to a request with `%2F` or `%5C` in its path. */
  readonly escapedSlashes: GatewayDocument["escaped_slashes"];
  /** In the order in which a proxy has to try them. */
  readonly routes: readonly GatewayRoute[];
  /** The service whose rules it follows, as the name of a cluster; it has no routes then. */
  readonly rulesOf?: string;
}

function clusterOf(service: string, field: string, violations: FieldViolation[]): string {
  const parsed = parseResourceName(service);
  if (typeof parsed === "string") violations.push({ field, description: parsed });
  else if (parsed.port !== undefined)
    violations.push({ field, description: "a proxy takes the port that fits; leave its name out" });
  return typeof parsed === "string" ? "" : clusterName(parsed);
}

/** In the order in which a proxy has to try them. In a gateway file the path counts before the host. */
function byPath(routes: readonly GatewayRoute[]): GatewayRoute[] {
  return inPrecedence(routes.map((one) => prefixMatch(one, one.path))).map(({ target }) => target);
}

/** @param path as the user gave it, for messages. @throws MeshError INVALID_ARGUMENT that names every invalid field */
export function parseGateways(path: string, text: string): Gateway[] {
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
      const cluster = clusterOf(service, `routes.${i}.service`, violations);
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
      ...(rulesOf !== undefined && { rulesOf: clusterOf(rulesOf, "rules_of", violations) }),
    };
    return { result, violations };
  });
}
