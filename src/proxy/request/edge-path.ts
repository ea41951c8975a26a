import { MESH_DOMAIN, type ServiceMatch } from "../../routing/core/match.ts";
import { ACME_PREFIX, withoutQuery } from "../../routing/core/request-target.ts";
import { withoutPort } from "../../shared/core/host-port.ts";
import { normalizeKeepingSlashes } from "../../shared/core/normal-path.ts";
import type { DirectResponse, Exchange } from "../exchange.ts";
import type { GatewayPortHandlers, GatewayRouteRef } from "../gateway.ts";
import type { OutboundRequestHandler } from "./request-path.ts";

const MESH_HOST = new RegExp(`\\.${MESH_DOMAIN}\\.?$`, "i");

/** Creates a gateway's request handlers. Each public port applies only the rules of one Route. */
export function createGatewayEdge(path: OutboundRequestHandler): GatewayPortHandlers {
  return {
    trusts: (address) => address !== "" && path.trustedProxies.trusts(address),
    handler: (route, httpsPort) => ({
      handle(exchange) {
        const decided = decideAtEdge(exchange, route, httpsPort);
        if ("status" in decided) {
          const rules = path.rulesOf(route);
          exchange.ownHeaders = rules?.ownHeaders;
          exchange.errorPage = rules?.errorPages?.(exchange, decided.status, decided.reason);
        }
        path.handleAtEdge(exchange, decided);
      },
      rejected: (request) => path.rejected(request),
      protocolOf: () => Promise.resolve(undefined),
    }),
  };
}

function decideAtEdge(
  exchange: Exchange,
  route: GatewayRouteRef,
  httpsPort: number | undefined,
): ServiceMatch | DirectResponse {
  const { traffic, isForAnyHost, path: target } = exchange;
  const host = withoutPort(exchange.host);
  if (traffic === "tcp" || isForAnyHost === true) return refusal(405, "This is no proxy.");
  if (MESH_HOST.test(host)) return { ...refusal(404, "Not found."), reason: "NR" };
  const sent = withoutQuery(target);
  // Without normalization, `/public/../admin` would match a rule for `/public`.
  const normal = normalizeKeepingSlashes(sent);
  if (normal === undefined) return refusal(400, "Bad request: the path is ambiguous.");
  const path = normal + target.slice(sent.length);
  // Never redirect a shed request: its headers may be unparsed, and clients cache a wrong permanent redirect.
  const isRedirected =
    httpsPort !== undefined &&
    exchange.isShed !== true &&
    exchange.header("x-forwarded-proto") !== "https" &&
    !normal.startsWith(ACME_PREFIX);
  if (!isRedirected) return { ...route, path, strippedPrefix: "", isPublic: true };
  if (host === "") return refusal(400, "Bad request: it names no host.");
  const location = `https://${host}${httpsPort === 443 ? "" : `:${httpsPort}`}${path}`;
  return { status: 308, reason: "RD", message: "Use HTTPS.", headers: [["location", location]] };
}

function refusal(status: number, message: string): DirectResponse {
  return { status, reason: "BR", message, headers: [] };
}
