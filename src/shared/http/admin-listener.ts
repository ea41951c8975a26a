import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { ANONYMOUS, Authenticator } from "../listener/authenticator.ts";
import { bearerToken, type ConnectionPeer, identifyPeer } from "../listener/credentials.ts";
import { type Listener, listen } from "../listener/listen.ts";
import type { BindOptions } from "../listener/listener.ts";
import type { ListenerSecurity } from "../listener/listener-security.ts";
import { portTlsOptions } from "../listener/port-security.ts";
import { readJsonObjectBody, rejectCrossSiteChange } from "./admin-change.ts";
import { AdminHosts } from "./admin-hosts.ts";
import type {
  AdminPostRoutes,
  AdminRequest,
  AdminRoutes,
  StaticFileHandler,
} from "./admin-http.ts";
import { createAdminServer } from "./admin-server.ts";
import type { HttpAnswer } from "./http-answer.ts";
import {
  type AuthenticatedCaller,
  CALLER_DISCONNECTED,
  errorToHttpAnswer,
  portFullAnswer,
  runHttpHandler,
} from "./http-caller.ts";

/** The admin port's connection limit: twice the limit on blocking queries, so that other requests still get through. */
const MAX_CONNECTIONS = 2_048;

const PORT = {
  name: "the admin port",
  usesReserve: true,
  flag: "--admin",
  protocols: ["http/1.1"],
  maxConnections: MAX_CONNECTIONS,
};

/** Paths without authentication: orchestrators probe them without a token, and they only reveal health. */
const OPEN_PATHS: ReadonlySet<string> = new Set(["/healthz", "/readyz", "/ready", "/serving"]);

/**
 * Serves an admin port: GET and HEAD for pages, and POST for changes. To prevent DNS rebinding, rejects a `Host` that
 * is not an IP address, a name of this machine or a name in `adminHosts`.
 * @param options `security` configures authentication; without it the port serves anyone in plaintext.
 * @throws MeshError LISTEN_FAILED with advice on how to fix it
 */
export async function startAdminPort(
  address: string,
  routes: AdminRoutes,
  {
    security = {},
    changes = {},
    files,
    unreadMs,
    adminHosts,
    advertise,
    ...options
  }: AdminOptions = {},
): Promise<Listener> {
  const { tokens } = security;
  const authenticator = new Authenticator(tokens, security);
  const hosts = new AdminHosts(address, adminHosts, advertise);
  const peers = new WeakMap<Socket, ConnectionPeer>();
  const spares = new WeakSet<Socket>();
  const refusalOfConnection = (request: IncomingMessage, response: ServerResponse) => {
    // TLS connections need no Host check: DNS rebinding fails because the certificate is for another name.
    const refusal =
      "encrypted" in request.socket ? undefined : hosts.refusalOfHost(request.headers);
    if (refusal !== undefined) return refusal;
    if (!spares.has(request.socket)) return undefined;
    response.shouldKeepAlive = false;
    // Probes are served even when the port is full, because a failed probe would restart a healthy process.
    return OPEN_PATHS.has(targetOf(request).path) ? undefined : portFullAnswer(MAX_CONNECTIONS);
  };
  const server = createAdminServer((request, response) => {
    const early =
      refusalOfConnection(request, response) ??
      refusalOfMethod(request, changes, hosts) ??
      fileFor(request, files);
    if (early !== undefined) return early;
    const peer = peers.getOrInsertComputed(request.socket, () =>
      identifyPeer(request.socket, security),
    );
    const token = bearerToken(request.headers.authorization);
    const identity = authenticator.authenticate(peer, token);
    // Respond with 401 instead of the permission check's 403, so that the dashboard prompts for a token.
    const isUnknown = identity === undefined || (identity === ANONYMOUS && security.mesh?.isStrict);
    if (isUnknown && !OPEN_PATHS.has(targetOf(request).path))
      return noToken(request, authenticator.whyRefused(peer, token), security);
    const pages = request.method === "POST" ? changeRoute(request, changes) : routes;
    const admitted = { identity: identity ?? ANONYMOUS, peer: peer.address, authenticator };
    return pageFor(request, response, pages, admitted);
  }, unreadMs);
  const accept = (socket: Socket, isFull: boolean): void => {
    if (isFull) spares.add(socket);
    server.accept(socket);
  };
  const port = { ...PORT, ...options, ...portTlsOptions(security) };
  const listener = await listen(address, port, accept).catch((error: unknown) => {
    server.close();
    throw error;
  });
  return { ...listener, stop: () => listener.stop().then(server.close) };
}

export interface AdminOptions extends BindOptions {
  readonly security?: ListenerSecurity;
  /** The timeout for a client that stops reading its response. Default: 30 s. */
  readonly unreadMs?: number;
  readonly adminHosts?: readonly string[];
  /** The `host:port` that the program advertises. The port accepts its host name. */
  readonly advertise?: string | undefined;
  readonly changes?: AdminPostRoutes;
  readonly files?: StaticFileHandler;
}

function refusalOfMethod(
  request: IncomingMessage,
  changes: AdminPostRoutes,
  hosts: AdminHosts,
): HttpAnswer | undefined {
  if (request.method === "GET" || request.method === "HEAD") return undefined;
  if (request.method === "POST" && Object.hasOwn(changes, targetOf(request).path)) {
    return rejectCrossSiteChange(request, hosts);
  }
  return { status: 405, body: "this page is for reading: use GET\n" };
}

function fileFor(
  request: IncomingMessage,
  files: StaticFileHandler | undefined,
): Promise<HttpAnswer> | undefined {
  if (files === undefined || request.method === "POST") return undefined;
  const acceptsGzip = /\bgzip\b/.test(request.headers["accept-encoding"]?.toString() ?? "");
  return files(targetOf(request).path, acceptsGzip)?.catch(errorToHttpAnswer);
}

/** Returns a route table that holds only the handler for this POST request. */
function changeRoute(request: IncomingMessage, changes: AdminPostRoutes): AdminRoutes {
  const { path } = targetOf(request);
  const change = changes[path];
  if (change === undefined) return {};
  return {
    [path]: async (target) => change({ ...target, fields: await readJsonObjectBody(request) }),
  };
}

function noToken(
  request: IncomingMessage,
  why: string | undefined,
  { mesh }: ListenerSecurity,
): HttpAnswer {
  if (why !== undefined || mesh?.isStrict) {
    const bearer =
      "browsers and Prometheus use a token of `weir token create --role reader --name NAME --bearer`";
    return {
      status: 401,
      body: `${why ?? "anonymous callers are refused in a strict cluster"}; ${bearer}\n`,
    };
  }
  const which = request.headers.authorization === undefined ? "a" : "another";
  const body = `give ${which} token that this program's --token-file accepts: Authorization: Bearer TOKEN\n`;
  return { status: 401, body };
}

/** Splits the request target by hand, because an untrusted target may be an invalid URL and make `URL` throw. */
function targetOf({ url = "/" }: IncomingMessage): Pick<AdminRequest, "path" | "query"> {
  const mark = url.indexOf("?");
  const path = mark < 0 ? url : url.slice(0, mark);
  return { path, query: new Map(new URLSearchParams(mark < 0 ? "" : url.slice(mark + 1))) };
}

function pageFor(
  request: IncomingMessage,
  response: ServerResponse,
  routes: AdminRoutes,
  admitted: AuthenticatedCaller,
): HttpAnswer | Promise<HttpAnswer> {
  const target = targetOf(request);
  const route = Object.hasOwn(routes, target.path) ? routes[target.path] : undefined;
  if (route === undefined) {
    return { status: 404, body: `there is no such page; try ${Object.keys(routes).join(" ")}\n` };
  }
  const gone = new AbortController();
  // Abort only if the response is unfinished. Nothing waits after a finished response, and an abort costs more than
  // many responses.
  response.once("close", () => response.writableFinished || gone.abort(CALLER_DISCONNECTED));
  return runHttpHandler(admitted, gone, (of) => route({ ...target, ...of }));
}
