import { REPORT_FORMAT_HEADER } from "../../balancing/core/orca-report.ts";
import type { InboundCaller } from "../../identity/mesh-identity.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { CALLER_HEADER, CALLER_REGION_HEADER } from "../../shared/core/mesh-tls.ts";
import type { RoutedPath } from "../exchange.ts";
import { appendToCommaList, applyHeaderLineChanges } from "../http1-parser/connection-options.ts";
import type { RequestHead } from "../http1-parser/request-head.ts";

/** Where a request came from, as the proxy reports it to the endpoint. */
export interface RequestOrigin {
  /** The Host header to add if the client sent an absolute URL or no Host; `""` if the host is unknown. */
  readonly host: string;
  /** The client's IP address; `""` on a unix socket. */
  readonly address: string;
  /** The scheme that the client used to connect to this proxy. */
  readonly scheme: "http" | "https";
  readonly caller?: InboundCaller | undefined;
}

/**
 * Builds the request head to send to an endpoint.
 *
 * @param format the load report format to request; see `chooseReportFormat`.
 */
export function buildEndpointHead(
  head: RequestHead,
  origin: RequestOrigin,
  route: RoutedPath,
  target: AttemptTarget,
  format: string,
): string {
  const lines = newEndpointHead(head, origin, route, target);
  const ending = connectionLines(head);
  if (format === REPORT_FORMAT_HEADER.value && ending === "\r\n") return lines + USUAL_ENDING;
  return format === ""
    ? lines + ending
    : `${lines}${REPORT_FORMAT_HEADER.name}: ${format}\r\n${ending}`;
}

/** Every further piece of a head costs an allocation and a copy. Unlike `+`, `join` gives a string of one piece. */
const USUAL_ENDING = [REPORT_FORMAT_HEADER.name, ": ", REPORT_FORMAT_HEADER.value, "\r\n\r\n"].join(
  "",
);

const TRACEPARENT_LINE = /\r\ntraceparent:[^\r]*/i;

export function withTraceparent(head: string, traceparent: string): string {
  const line = `\r\ntraceparent: ${traceparent}`;
  if (TRACEPARENT_LINE.test(head)) return head.replace(TRACEPARENT_LINE, line);
  return head.replace("\r\n", `${line}\r\n`);
}

function newEndpointHead(
  head: RequestHead,
  { host, address, scheme, caller }: RequestOrigin,
  { path, strippedPrefix, changes }: RoutedPath,
  target: AttemptTarget,
): string {
  const { method, lines, forwardedFor, forwardedProto, forwardedHost, forwardedPrefix } = head;
  let text = "";
  if (!head.passesHost) text += `host: ${host === "" ? authorityOf(target) : host}\r\n`;
  text += lines;
  const clients = appendToCommaList(forwardedFor, address);
  text += forwardingLines(clients, forwardedProto || scheme, forwardedHost || host);
  const prefix = forwardedPrefix + strippedPrefix;
  if (prefix !== "") text += `x-forwarded-prefix: ${prefix}\r\n`;
  if (caller?.id) text += `${CALLER_HEADER}: ${caller.id}\r\n`;
  if (caller?.foreign) text += `${CALLER_REGION_HEADER}: ${caller.foreign.region}\r\n`;
  if (head.acceptsTrailers) text += "te: trailers\r\n";
  if (changes?.host !== undefined)
    text = `host: ${changes.host}\r\n${applyHeaderLineChanges(text, NO_HOST)}`;
  if (changes?.request !== undefined) text = applyHeaderLineChanges(text, changes.request);
  return `${method} ${path} HTTP/1.1\r\n${text}`;
}

function forwardingLines(clients: string, proto: string, host: string): string {
  if (clients !== "" && proto === "http" && host !== "")
    return `x-forwarded-for: ${clients}\r\nx-forwarded-proto: http\r\nx-forwarded-host: ${host}\r\n`;
  const first = clients === "" ? "" : `x-forwarded-for: ${clients}\r\n`;
  const last = host === "" ? "" : `x-forwarded-host: ${host}\r\n`;
  return `${first}x-forwarded-proto: ${proto}\r\n${last}`;
}

const NO_HOST = { removed: new Set(["host"]), added: [], lines: "" };

function connectionLines({ upgrade, acceptsTrailers }: RequestHead): string {
  if (upgrade !== "") return `connection: upgrade\r\nupgrade: ${upgrade}\r\n\r\n`;
  return acceptsTrailers ? "connection: te\r\n\r\n" : "\r\n";
}

function authorityOf({ address, port }: AttemptTarget): string {
  return address.kind === "unix" ? "localhost" : formatAddress(address, port);
}
