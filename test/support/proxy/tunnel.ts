import { type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";

/** A proxy's response to a CONNECT request from Node's own client. */
export interface ConnectResponse {
  readonly status: number;
  readonly reason: string;
  readonly socket: Socket;
  /** The body of an error response; empty if the tunnel was established. */
  readonly text: Promise<string>;
}

/** Sends a CONNECT request to a proxy. @param target the destination, such as `orders.weir:80` */
export function connectViaProxy(
  proxyPort: number,
  target: string,
  headers: Record<string, string> = {},
): Promise<ConnectResponse> {
  return new Promise((resolve, reject) => {
    const asking = request({
      port: proxyPort,
      host: "127.0.0.1",
      method: "CONNECT",
      path: target,
      headers,
    });
    asking.on("connect", (answer: IncomingMessage, socket: Socket, head: Buffer) => {
      const status = answer.statusCode ?? 0;
      const reason = String(answer.headers["x-weir-reason"] ?? "");
      if (head.length > 0) socket.unshift(head);
      resolve({
        status,
        reason,
        socket,
        text: status === 200 ? Promise.resolve("") : rest(socket),
      });
    });
    asking.on("error", reject);
    asking.end();
  });
}

function rest(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    socket.setEncoding("utf8").on("data", (piece: string) => {
      text += piece;
    });
    socket.on("close", () => resolve(text));
  });
}
