import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import type { RegistryApi } from "../../../ports/registry-http.ts";
import { type Listener, type ListenOptions, listen, sweepEvery } from "../../listener/listen.ts";
import { portSecurity } from "../../listener/port-security.ts";
import { UNREAD_MS } from "../encoded-answer.ts";
import { portIsFull } from "../http-caller.ts";
import { admissionTo } from "./admission.ts";
import { Batches } from "./batches.ts";
import { type ConnectionTimeouts, RegistryConnection } from "./registry-connection.ts";

/** Twice the queries that may wait, so that these leave room for heartbeats. */
const MAX_CONNECTIONS = 8_192;

const TIMEOUTS: ConnectionTimeouts = {
  // Longer than clients keep a connection that they do not use, so that none sends on one that is just being closed.
  idleMs: 120_000,
  // Enough for some kilobytes of which packets are lost several times.
  requestMs: 15_000,
  unreadMs: UNREAD_MS,
};

export interface RegistryListenerOptions extends Pick<ListenOptions, "name" | "flag"> {
  readonly security: ListenerSecurity;
  /** Accepted in `Host` besides those that no web page can have; in lower case. */
  readonly hostNames?: readonly string[];
  /** Defaults: 120 s idle, 15 s for a request, 30 s unread. */
  readonly timeouts?: Partial<ConnectionTimeouts>;
}

/**
 * Serves the API of another registry by HTTP/1.1. Why not with Node's server: ADR 9.
 * @throws MeshError LISTEN_FAILED that says what to do.
 */
export async function startRegistryHttp(
  address: string,
  api: RegistryApi,
  options: RegistryListenerOptions,
): Promise<Listener> {
  const { name, flag, security } = options;
  const timeouts = { ...TIMEOUTS, ...options.timeouts };
  const context = {
    admit: admissionTo(api, address, security, options.hostNames),
    batches: new Batches(),
    timeouts,
    security,
  };
  const refusing = { ...context, admit: () => portIsFull(MAX_CONNECTIONS) };
  const connections = new Set<RegistryConnection>();
  const port = {
    name,
    flag,
    ...portSecurity(security),
    protocols: ["http/1.1"],
    maxConnections: MAX_CONNECTIONS,
  };
  const listener = await listen(address, port, (socket, isFull) => {
    const connection = new RegistryConnection(isFull ? refusing : context, socket);
    connections.add(connection);
    socket.once("close", () => connections.delete(connection));
  });
  const stopSweep = sweepEvery(Math.min(...Object.values(timeouts)), (elapsedMs) => {
    for (const connection of connections) connection.waited(elapsedMs);
  });
  return { ...listener, stop: () => listener.stop().then(stopSweep) };
}
