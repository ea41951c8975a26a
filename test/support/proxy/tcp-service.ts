import { createServer, type Server, type Socket } from "node:net";
import { freePort } from "../harness/free-port.ts";
import type { LocalServer } from "../harness/local-server.ts";
import { serveLocally } from "../harness/local-server.ts";

/** A TCP service with a protocol that the test defines. */
export interface TcpService extends LocalServer {
  readonly server: Server;
  /** The total number of accepted connections. */
  readonly acceptedCount: number;
}

/** Runs until the test ends. @param accept receives each connection, whose errors are ignored. */
export async function startTcpService(accept: (socket: Socket) => void): Promise<TcpService> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    service.acceptedCount += 1;
    accept(socket);
  });
  const local = await serveLocally(server, { port: await freePort() });
  const service = { ...local, server, acceptedCount: 0 };
  return service;
}

/** Sends all data back, and ends when its client does. */
export function echoSocket(socket: Socket): void {
  socket.pipe(socket);
}

/** Resolves with all data received until the peer ends the stream. Rejects if the connection breaks. */
export function readUntilEnd(socket: Socket): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    socket.on("data", (piece: Buffer) => pieces.push(piece));
    socket.on("end", () => resolve(Buffer.concat(pieces)));
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the connection was cut")));
  });
}

/** Resolves with the received text once it contains `wanted`. */
export function readUntilText(socket: Socket, wanted: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    socket.on("data", (piece: Buffer) => {
      text += piece.toString("latin1");
      if (text.includes(wanted)) resolve(text);
    });
    socket.on("close", () => reject(new Error(`closed after ${JSON.stringify(text)}`)));
  });
}
