import { once } from "node:events";
import { expect, test } from "vitest";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import {
  closedPort,
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";
import { proxyEchoClient } from "../../support/proxy/relayed-grpc.ts";
import { readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";
import { openTestTcpListener } from "../../support/proxy/tcp-test-listener.ts";
import { connectViaProxy } from "../../support/proxy/tunnel.ts";

/** A protocol's client and the service that it calls. Every service responds with "alive". */
interface ProtocolCase {
  readonly name: string;
  readonly protocol: Protocol;
  serve(): Promise<number>;
  /** @returns a function that sends one request and resolves with the response body. */
  client(proxy: TestProxy): Promise<() => Promise<string>>;
}

async function serveHttp1(): Promise<number> {
  const { port } = await startServer((_request, response) => response.end("alive"));
  return port;
}

const serveTcp = async () => (await startTcpService((socket) => socket.end("alive"))).port;

const PROTOCOL_CASES: readonly ProtocolCase[] = [
  {
    name: "HTTP/1.1",
    protocol: "http1",
    serve: serveHttp1,
    client: async (proxy) => async () => (await sendRequestTo(proxy)).body,
  },
  {
    name: "HTTP/2",
    protocol: "http2",
    serve: async () =>
      (await startHttp2Server((_request, response) => void response.end("alive"))).port,
    async client(proxy) {
      const client = new Http2Client(proxy);
      return async () => (await client.ask({})).body;
    },
  },
  {
    name: "gRPC",
    protocol: "grpc",
    serve: async () =>
      (await startTextServer({ unary: (_call, reply) => reply(null, "alive") })).port,
    async client(proxy) {
      const client = proxyEchoClient(proxy);
      return () => client.say();
    },
  },
  {
    name: "a tunnel",
    protocol: "tcp",
    serve: serveTcp,
    client: async (proxy) => async () => {
      const { socket } = await connectViaProxy(proxy.port, "orders.weir:80");
      return readUntilText(socket, "alive");
    },
  },
  {
    name: "a TCP port",
    protocol: "tcp",
    serve: serveTcp,
    async client(proxy) {
      const listener = await openTestTcpListener(proxy);
      return async () => {
        const socket = listener.open();
        const text = readUntilText(socket, "alive");
        await once(socket, "connect");
        return text;
      };
    },
  },
];

test.each(PROTOCOL_CASES)(
  "$name: an agent tries each of three dead endpoints at most once",
  async ({ protocol, serve, client }) => {
    const alive = await serve();
    const dead = [await closedPort(), await closedPort(), await closedPort()];
    const endpoints = [...dead, alive].map((port, i) =>
      endpointAtPort(`orders-${i}`, port, undefined, protocol),
    );
    const proxy = await startProxy(endpoints, { settings: { policy: "random" } });
    const askOnce = await client(proxy);
    for (let i = 0; i < 20; i++) expect(await askOnce()).toBe("alive");
    const attempts = Array.from(proxy.service.loads, (load) => proxy.service.stats.of(load).begun);
    expect(Math.max(...attempts.slice(0, 3))).toBe(1);
    expect(attempts[3]).toBe(20);
  },
);
