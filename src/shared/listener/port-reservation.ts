/**
 * Reserves the address of a suspended listener among the Weir processes of a network namespace. Without the reservation, an agent
 * with another identity could bind the free port, and both agents would later share its connections. Linux frees an abstract socket
 * when its process ends.
 */
import { once } from "node:events";
import net, { connect, createServer } from "node:net";
import type { HostPort } from "../core/host-port.ts";

const pathOf = ({ host, port }: HostPort): string => `\0weir-port-${host}:${port}`;

/** The retry interval for reserving a port. After a takeover, the old process holds the reservation until it exits. */
const RETRY_MS = 250;

/** @returns a function that releases the address */
export function reservePort(bound: HostPort): () => void {
  const server = createServer((socket) => socket.destroy()).unref();
  let retry: NodeJS.Timeout | undefined;
  let isReleased = false;
  server.on("error", () => {
    if (!isReleased && !server.listening)
      retry = setTimeout(() => server.listen(pathOf(bound)), RETRY_MS).unref();
  });
  server.listen(pathOf(bound));
  const placeholder = bindWithoutListening(bound);
  return () => {
    if (!isReleased) placeholder?.close();
    isReleased = true;
    clearTimeout(retry);
    server.close();
  };
}

/**
 * Binds the port so that outgoing connections cannot take it. The kernel still refuses incoming connections while
 * nothing listens.
 */
function bindWithoutListening(bound: HostPort): net.BoundSocket | undefined {
  try {
    return new net.BoundSocket({ ...bound, reusePort: true });
  } catch {
    // `net.BoundSocket` needs Node 24.19. Without it, the listener retries until the port is free again.
    return undefined;
  }
}

/** @throws an error with the code EADDRINUSE if a suspended listener has this address, or this port on all addresses */
export async function checkPortNotReserved({ host, port }: HostPort): Promise<void> {
  const reserved = await Promise.all(
    [host, "0.0.0.0", "::"].map((one) => isReserved({ host: one, port })),
  );
  if (reserved.includes(true))
    throw Object.assign(new Error("the address is in use"), { code: "EADDRINUSE" });
}

async function isReserved(address: HostPort): Promise<boolean> {
  const socket = connect(pathOf(address));
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
