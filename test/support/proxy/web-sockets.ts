import { createServer as createHttp1Server, type IncomingMessage } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer } from "node:net";
import { Duplex } from "node:stream";
import { onTestFinished } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { serveLocally } from "../harness/local-server.ts";
import type { TestProxy } from "./proxy.ts";

/**
 * How an instance accepts WebSockets. `http1`: over HTTP/1.1. `streams`: over HTTP/2. `none`: not at all, because it
 * speaks only HTTP/2 without WebSocket support. `both`: like `none`, but it also speaks HTTP/1.1.
 */
export type WebSocketSupport = "http1" | "streams" | "both" | "none";

/** Runs an instance that echoes WebSocket messages until the test ends. @returns its port. */
export async function startWebSocketServer(upgrades: WebSocketSupport): Promise<number> {
  const http1 = createHttp1Server();
  const echoing = new WebSocketServer({ server: http1 });
  echoing.on("connection", (socket) => socket.on("message", (data) => socket.send(data)));
  const http2 = createHttp2Server({ settings: { enableConnectProtocol: upgrades === "streams" } });
  http2.on("sessionError", () => {});
  http2.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => {});
    const isValid = headers[":protocol"] === "websocket" && !("sec-websocket-key" in headers);
    stream.respond({ ":status": isValid ? 200 : 400 });
    // `ws` only supports the HTTP/1.1 handshake, so fake that request and drop the handshake response.
    const write = stream.write;
    stream.write = () => Boolean(Object.assign(stream, { write }));
    const key = { upgrade: "websocket", "sec-websocket-key": Buffer.alloc(16).toString("base64") };
    const request = { method: "GET", url: "/", headers: { ...headers, ...key } };
    echoing.handleUpgrade(
      request as unknown as IncomingMessage,
      stream,
      Buffer.alloc(0),
      (socket) => echoing.emit("connection", socket),
    );
  });
  const server = createServer((socket) => {
    if (upgrades !== "both") {
      (upgrades === "http1" ? http1 : http2).emit("connection", socket);
      return;
    }
    socket.once("data", (first: Buffer) => {
      socket.pause().unshift(first);
      const isHttp2 = first.toString("latin1").startsWith("PRI ");
      // Wrap the socket: Node's HTTP/2 server would read its handle directly, and miss the first bytes.
      if (isHttp2)
        http2.emit("connection", Duplex.from({ readable: socket, writable: socket } as never));
      else http1.emit("connection", socket.resume());
    });
  });
  return (await serveLocally(server)).port;
}

/** Sends one WebSocket message, and closes after the reply. @returns the reply, or the body of an error response */
export function echoOverWebSocket({ address }: TestProxy, text: string): Promise<string> {
  const socket = new WebSocket(`ws://${address}/`, { headers: { host: "orders.weir" } });
  onTestFinished(() => socket.terminate());
  return new Promise((resolve, reject) => {
    socket.on("error", reject).on("open", () => socket.send(text));
    socket.on("unexpected-response", (_, response) => {
      response.toArray().then((pieces) => resolve(pieces.join("")), reject);
    });
    socket.on("message", (data) => {
      socket.on("close", (code) => resolve(code === 1_000 ? String(data) : `closed: ${code}`));
      socket.close(1_000);
    });
  });
}
