import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import type { RegistryApi } from "../../../ports/registry-http.ts";
import { socketServer } from "../../listener/socket-server.ts";
import { type HttpPortOptions, openPort, type RunningHttp, UNREAD_MS } from "../http-port.ts";
import { admissionTo } from "./admission.ts";
import { Batches } from "./batches.ts";
import { type ConnectionTimeouts, RegistryConnection } from "./registry-connection.ts";

/** Every client that waits for a change holds one. */
const MAX_CONNECTIONS = 4_096;

const TIMEOUTS: ConnectionTimeouts = {
  // Longer than clients keep a connection that they do not use, so that none sends on one that is just being closed.
  idleMs: 120_000,
  // Enough for some kilobytes of which packets are lost several times.
  requestMs: 15_000,
  unreadMs: UNREAD_MS,
};

/** Timeouts are checked at this interval or more often. */
const MAX_SWEEP_INTERVAL_MS = 1_000;

export interface RegistryListenerOptions extends Pick<HttpPortOptions, "name" | "flag"> {
  readonly security: ListenerSecurity;
  /** Defaults: 120 s idle, 15 s for a request, 30 s unread. */
  readonly timeouts?: Partial<ConnectionTimeouts>;
}

/**
 * Serves the API of another registry by HTTP/1.1. Why not with Node's server: ADR 9.
 * @throws MeshError LISTEN_FAILED that says what to do.
 */
export async function startRegistryHttp(
  listen: string,
  api: RegistryApi,
  options: RegistryListenerOptions,
): Promise<RunningHttp> {
  const { name, flag, security } = options;
  const timeouts = { ...TIMEOUTS, ...options.timeouts };
  const context = { admit: admissionTo(api, listen, security), batches: new Batches(), timeouts };
  const connections = new Set<RegistryConnection>();
  const server = socketServer(security, ["http/1.1"], (socket) => {
    const connection = new RegistryConnection(context, socket);
    connections.add(connection);
    socket.once("close", () => connections.delete(connection));
  });
  const port = await openPort(server, listen, { name, flag, maxConnections: MAX_CONNECTIONS });
  const intervalMs = Math.min(MAX_SWEEP_INTERVAL_MS, ...Object.values(timeouts));
  const sweeper = setInterval(() => {
    for (const connection of connections) connection.waited(intervalMs);
  }, intervalMs);
  server.once("close", () => clearInterval(sweeper));
  return port;
}
