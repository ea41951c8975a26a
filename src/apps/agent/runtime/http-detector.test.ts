import { once } from "node:events";
import { createServer as httpServer } from "node:http";
import { createServer as http2Server } from "node:http2";
import { type AddressInfo, createServer, type Server } from "node:net";
import { createServer as tlsServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { detectNonHttp } from "./http-detector.ts";

const answering = (text: string) => () =>
  createServer((socket) => socket.on("error", () => {}).once("data", () => socket.end(text)));
const greeting = () =>
  createServer((socket) =>
    socket
      .on("error", () => {})
      .resume()
      .write("INFO {}\r\n"),
  );

test.each<[string, () => Server, boolean, RegExp]>([
  ["HTTP/1.1", () => httpServer(() => expect.unreachable()), true, /^$/],
  ["HTTP/1.1", httpServer, false, /^$/],
  ["HTTP/2", http2Server, false, /^$/],
  ["TLS", tlsServer, true, /TLS|closes/],
  [
    "Go's TLS",
    answering("HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"),
    true,
    /TLS/,
  ],
  ["Redis", answering("-ERR unknown command\r\n"), true, /another protocol/],
  ["PostgreSQL", answering(""), true, /closes/],
  ["PostgreSQL", answering(""), false, /^$/],
  ["NATS", greeting, false, /another protocol/],
])(
  "the HTTP detector classifies a server that responds like %s (case %#)",
  async (_, create, maySend, expected) => {
    const server = create().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    expect(
      (await detectNonHttp({ host: "127.0.0.1", port }, maySend, new AbortController().signal)) ??
        "",
    ).toMatch(expected);
  },
);
