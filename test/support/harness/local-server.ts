import { once } from "node:events";
import { type AddressInfo, connect, type Server, type Socket } from "node:net";
import { Fixture } from "./fixture.ts";

export interface LocalServer {
  readonly port: number;
  /** `HOST:PORT` */
  readonly address: string;
  /** The open connections. */
  readonly sockets: ReadonlySet<Socket>;
}

/**
 * Lets a TCP, TLS or HTTP server listen until the current fixture closes, which also ends its connections. Errors of the
 * connections are ignored, because clients may reset them.
 */
export async function serveLocally(
  server: Server,
  { host = "127.0.0.1", port: wanted = 0 } = {},
): Promise<LocalServer> {
  const sockets = new Set<Socket>();
  server.prependListener("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.on("error", () => undefined).on("close", () => sockets.delete(socket));
  });
  Fixture.current.defer(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(wanted, host), "listening");
  const { port } = server.address() as AddressInfo;
  return { port, address: `${host.includes(":") ? `[${host}]` : host}:${port}`, sockets };
}

export function acceptsConnections(port: number, host = "127.0.0.1"): Promise<boolean> {
  const socket = connect(port, host);
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
