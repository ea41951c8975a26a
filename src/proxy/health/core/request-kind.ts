import type { BalancingConfig } from "../../../balancing/core/balancing.ts";
import type { TrafficKind } from "../../../routing/core/port-choice.ts";
import { headerOrCookieValue, type RouteRequest } from "../../../routing/core/request-match.ts";
import { withoutQuery } from "../../../routing/core/request-target.ts";
import { hash32 } from "../../../shared/core/hash.ts";

/** What the choice of an endpoint needs to know about a request, whichever caller makes it. */
export interface OutboundRequest extends RouteRequest {
  readonly traffic: TrafficKind;
  readonly path: string;
  readonly clientAddress?: string;
  /** If set, this key replaces the header, cookie, path or address that identifies the client. */
  readonly key?: string | undefined;
  /** Whether Weir can send the request again. Default: `false`. */
  readonly canReplay?: boolean;
}

/** Stands for a request whose caller describes nothing. */
export const ANY_REQUEST: OutboundRequest = {
  traffic: "http",
  method: "POST",
  host: "",
  path: "/",
  header: () => "",
};

/** The safe methods. Source: RFC 9110, 9.2.1. */
const READS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);

const CLIENT_HEADERS = ["authorization", "x-forwarded-for"];

export function isRead({ method }: OutboundRequest): boolean {
  return READS.has(method);
}

/** Whether the request may be sent elsewhere even after an instance has processed it. */
export function isRepeatable(request: OutboundRequest): boolean {
  return request.canReplay === true && isRead(request);
}

/** @param session the field of the session token, which is left out, because it changes whenever a client moves */
export function clientOf(request: OutboundRequest, session = "", hashKey = ""): number {
  const own = session.startsWith("cookie:") ? session.slice("cookie:".length) : undefined;
  const isToken = (pair: string): boolean =>
    own !== undefined && (pair.startsWith(`${own}=`) || pair.startsWith(`${own}.`));
  const cookies = request
    .header("cookie")
    .split(/[;,] */)
    .filter((pair) => pair !== "" && !isToken(pair));
  const headers = CLIENT_HEADERS.map((name) => request.header(name));
  return hash32([request.clientAddress, request.key, hashKey, ...headers, ...cookies].join());
}

/** Like `clientOf`, but keys that a hashing policy tells apart are different clients. */
export function hashedClientOf(
  request: OutboundRequest,
  { hashOn = "ip", session }: BalancingConfig,
): number {
  const key = hashOn === "path" ? withoutQuery(request.path) : headerOrCookieValue(request, hashOn);
  return clientOf(request, session, key);
}
