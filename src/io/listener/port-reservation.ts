/**
 * Reserves the address of a suspended listener among the Weir processes of a network namespace. Without the reservation, an agent
 * with another identity could bind the free port, and both agents would later share its connections. Linux frees an abstract socket
 * when its process ends.
 */
import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import type { HostPort } from "../../core/model/host-port.ts";

const pathOf = ({ host, port }: HostPort): string => `\0weir-port-${host}:${port}`;

/** The returned server is not listening if another process that shares the port holds the reservation. Close it to release the address. */
export function reservePort(bound: HostPort): Server {
  return createServer((socket) => socket.destroy())
    .on("error", () => undefined)
    .listen(pathOf(bound))
    .unref();
}

/** @throws an error with the code EADDRINUSE if a suspended listener has this address */
export async function refuseReservedPort(bound: HostPort): Promise<void> {
  const socket = connect(pathOf(bound));
  const isReserved = await once(socket, "connect").then(
    () => true,
    () => false,
  );
  socket.destroy();
  if (isReserved) throw Object.assign(new Error("the address is in use"), { code: "EADDRINUSE" });
}
