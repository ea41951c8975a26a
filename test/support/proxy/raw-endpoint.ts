import { createServer, type Socket } from "node:net";
import { serveLocally } from "../harness/local-server.ts";

/** An endpoint that sends exactly the given bytes, without an HTTP library that could change them. */
export interface RawEndpoint {
  readonly port: number;
  /** Everything received so far, over all connections. */
  readonly received: string;
  readonly connectionCount: number;
}

/** @param answer called for each received chunk, with all text received on that connection so far */
export async function startRawEndpoint(
  answer: (socket: Socket, text: string) => void,
): Promise<RawEndpoint> {
  const endpoint = { port: 0, received: "", connectionCount: 0 };
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let text = "";
    endpoint.connectionCount += 1;
    socket.setEncoding("latin1").on("data", (piece: string) => {
      text += piece;
      endpoint.received += piece;
      answer(socket, text);
    });
  });
  endpoint.port = (await serveLocally(server)).port;
  return endpoint;
}

/** Returns a `startRawEndpoint` handler that responds to each request with the same bytes. */
export function alwaysRespondWith(bytes: string): (socket: Socket, text: string) => void {
  return (socket, text) => {
    if (text.endsWith("\r\n\r\n")) socket.write(bytes, "latin1");
  };
}
