import { lookup } from "node:dns/promises";
import type { Socket } from "node:net";
import { joinHostPort, splitHostPort } from "../../core/host-port.ts";
import type { AdmissionQueues } from "../../listener/admission.ts";
import { type Listener, type ListenOptions, listen, listenError } from "../../listener/listen.ts";
import { ConnectionGate, type ConnectionGateOptions } from "./connection-gate.ts";

/**
 * The number of sockets that share the port. libuv accepts only one connection per socket in each event loop turn. When
 * another replica fails, turns are long, and with one socket the new clients would time out in the kernel's queue.
 */
const SOCKET_COUNT = 8;

/** Pause between admissions while too many handshakes are pending. */
const PAUSE_MS = 10;

/** Listens on all addresses of a host name, on one port. @throws MeshError LISTEN_FAILED when none can be bound */
export async function listenWithAdmission(
  address: string,
  options: ListenOptions,
  admission: AdmissionQueues,
  connections: Pick<ConnectionGateOptions, "open" | "handshakes">,
): Promise<Pick<Listener, "address" | "stop">> {
  let { host, port } = splitHostPort(address);
  const found = await lookup(host, { all: true }).catch((error: unknown) => {
    throw listenError(address, options, error);
  });
  const gate = new ConnectionGate({
    ...connections,
    ...admission.loop,
    yieldsTo: () => admission.duringFlood(admission.calls),
    later: (task) => void setTimeout(task, PAUSE_MS),
  });
  const admit = (socket: Socket): void => {
    socket.allowHalfOpen = false;
    admission.unlessAbandoned(socket, () => gate.admit(socket));
  };
  const listeners: Listener[] = [];
  let failure: unknown;
  for (const ip of new Set(found.map((one) => one.address))) {
    try {
      const several = { ...options, crowds: { socketCount: SOCKET_COUNT, admission } };
      const listener = await listen(joinHostPort(ip, port), several, admit);
      listeners.push(listener);
      ({ port } = splitHostPort(listener.bound));
    } catch (error) {
      // Tries the other addresses, because a host name may have an IPv6 address on a machine without IPv6.
      failure ??= error;
    }
  }
  if (listeners.length === 0) throw failure;
  return {
    address: joinHostPort(host, port),
    async stop(graceMs) {
      gate.close();
      await Promise.all(listeners.map((listener) => listener.stop(graceMs)));
    },
  };
}
