import { UNREAD_RESPONSE_TIMEOUT_MS } from "../../../../shared/http/encoded-answer.ts";
import { portFullAnswer } from "../../../../shared/http/http-caller.ts";
import {
  type Listener,
  type ListenOptions,
  listen,
  startTimeoutSweep,
} from "../../../../shared/listener/listen.ts";
import type { ListenerSecurity } from "../../../../shared/listener/listener-security.ts";
import { portTlsOptions } from "../../../../shared/listener/port-security.ts";
import { createAdmissionCheck } from "./admission.ts";
import { ConnectionBatcher } from "./batches.ts";
import { type ConnectionTimeouts, RegistryHttpConnection } from "./registry-connection.ts";
import type { RegistryHttpHandler } from "./registry-http.ts";

/** Twice the limit on blocking queries, so that connections remain free for heartbeats. */
const MAX_CONNECTIONS = 8_192;

const TIMEOUTS: ConnectionTimeouts = {
  // Longer than the idle timeouts of clients, so that no client sends on a connection that is being closed.
  idleMs: 120_000,
  // Enough for a request of a few kilobytes, even with repeated packet loss.
  requestMs: 15_000,
  unreadMs: UNREAD_RESPONSE_TIMEOUT_MS,
};

export interface RegistryListenerOptions extends Pick<ListenOptions, "name" | "flag"> {
  readonly security: ListenerSecurity;
  /** Public host names to accept in the `Host` header, in lower case. Private names are always accepted. */
  readonly hostNames?: readonly string[];
  /** Defaults: 120 s for an idle connection, 15 s to receive a request, 30 s for the client to read a response. */
  readonly timeouts?: Partial<ConnectionTimeouts>;
}

/**
 * Serves a third-party registry's API over HTTP/1.1. ADR 9 explains why Node's server is not used.
 * @throws MeshError LISTEN_FAILED with advice on how to fix it
 */
export async function startRegistryHttp(
  address: string,
  api: RegistryHttpHandler,
  options: RegistryListenerOptions,
): Promise<Listener> {
  const { name, flag, security } = options;
  const timeouts = { ...TIMEOUTS, ...options.timeouts };
  const context = {
    admit: createAdmissionCheck(api, address, security, options.hostNames),
    batches: new ConnectionBatcher(),
    timeouts,
    security,
  };
  const refusing = { ...context, admit: () => portFullAnswer(MAX_CONNECTIONS) };
  const connections = new Set<RegistryHttpConnection>();
  const port = {
    name,
    flag,
    ...portTlsOptions(security),
    protocols: ["http/1.1"],
    maxConnections: MAX_CONNECTIONS,
  };
  const listener = await listen(address, port, (socket, isFull) => {
    const connection = new RegistryHttpConnection(isFull ? refusing : context, socket);
    connections.add(connection);
    socket.once("close", () => connections.delete(connection));
  });
  const stopSweep = startTimeoutSweep(Math.min(...Object.values(timeouts)), (elapsedMs) => {
    for (const connection of connections) connection.checkTimeouts(elapsedMs);
  });
  return { ...listener, stop: () => listener.stop().then(stopSweep) };
}
