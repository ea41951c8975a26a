import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { startInboundTo } from "../../support/proxy/inbound.ts";
import { closedPort, proxyToPorts, sendRaw } from "../../support/proxy/proxy.ts";
import { alwaysRespondWith, startRawEndpoint } from "../../support/proxy/raw-endpoint.ts";
import { proxyEchoClient, startGrpcProxy } from "../../support/proxy/relayed-grpc.ts";

/**
 * Starts a client-side proxy. With inbound ports as `ports`, requests pass through both the client's and the service's
 * agent.
 */

test("interim responses, chunks and trailers arrive as they were sent", async () => {
  const answer =
    "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\nHTTP/1.1 200 Fine\r\nA: b\r\nTransfer-Encoding: chunked\r\n\r\n" +
    "3\r\nabc\r\n0\r\nsum: 1\r\n\r\n";
  const { port } = await startRawEndpoint(alwaysRespondWith(answer));
  const proxy = await proxyToPorts([await startInboundTo(port)]);
  const got = await sendRaw(
    proxy.port,
    "GET / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n",
  );
  expect(got).toBe(answer.replace("chunked\r\n", "chunked\r\nconnection: close\r\n"));
});

test("with Expect: 100-continue, the body is sent only after the program asks for it", async () => {
  const { port } = await aServer((request, response) => request.pipe(response));
  const proxy = await proxyToPorts([await startInboundTo(port)]);
  const steps: string[] = [];
  await new Promise<void>((resolve, reject) => {
    const headers = { host: "orders.weir", expect: "100-continue", "content-length": "4" };
    const request = httpRequest({ port: proxy.port, method: "POST", headers });
    request.on("error", reject);
    request.on("continue", () => {
      steps.push("continue");
      request.end("body");
    });
    request.on("response", (response) => {
      response.on("data", (bytes: Buffer) => steps.push(bytes.toString()));
      response.on("end", resolve);
    });
    request.flushHeaders();
  });
  expect(steps).toEqual(["continue", "body"]);
});

test("a WebSocket carries messages both ways", async () => {
  const { server, port } = await aServer((_, response) => response.end());
  new WebSocketServer({ server }).on("connection", (socket) =>
    socket.on("message", (data) => socket.send(data)),
  );
  const proxy = await proxyToPorts([await startInboundTo(port)]);
  const socket = new WebSocket(`ws://${proxy.address}/`, { headers: { host: "orders.weir" } });
  onTestFinished(() => socket.terminate());
  socket.on("open", () => socket.send("hello"));
  const heard = await new Promise((resolve) => socket.on("message", (data) => resolve(`${data}`)));
  expect(heard).toBe("hello");
});

test("a client disconnect closes the request at the program", async () => {
  let end = (_: string) => {};
  const ended = new Promise<string>((resolve) => {
    end = resolve;
  });
  const { port } = await aServer((_, response) => {
    response.on("close", () => end("closed"));
    client.destroy();
  });
  const proxy = await proxyToPorts([await startInboundTo(port)]);
  const client = connect(proxy.port, "127.0.0.1");
  client.write("GET / HTTP/1.1\r\nhost: orders.weir\r\n\r\n");
  expect(await ended).toBe("closed");
});

test("a request whose connection the program resets is retried only if it is idempotent", async () => {
  const breaking = await startRawEndpoint((socket) => socket.resetAndDestroy());
  const { port } = await aServer((_, response) => response.end("answered"));
  const ports = [await startInboundTo(breaking.port), await startInboundTo(port)];
  const statusOf = async (method: string) => {
    const proxy = await proxyToPorts(ports);
    const text = await sendRaw(
      proxy.port,
      `${method} / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n`,
    );
    return text.slice(9, 12);
  };
  expect([await statusOf("GET"), await statusOf("POST")]).toEqual(["200", "502"]);
});

test("a POST that the program has read before it crashed gets 502, with or without a calling agent", async () => {
  const crashing = await startRawEndpoint((socket) => socket.destroy());
  const inbound = await startInboundTo(crashing.port);
  const post = "POST / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n";
  expect(await sendRaw(inbound, post)).toMatch(/^HTTP\/1.1 502 /);
  // A calling agent reports the failure itself, and so names the instance.
  const proxy = await proxyToPorts([inbound]);
  expect(await sendRaw(proxy.port, post)).toMatch(/x-weir-reason: UR.*orders-0 at .*: it closed/s);
  const session = connectHttp2(`http://127.0.0.1:${inbound}`);
  onTestFinished(() => session.destroy());
  const [head] = await once(session.request({ ":method": "POST" }).end().resume(), "response");
  expect([head[":status"], crashing.connectionCount]).toEqual([502, 3]);
});

test("a client that requests a load report gets only the agent's report, even if the program sends its own", async () => {
  const { port } = await aServer((_, response) => {
    response.setHeader("endpoint-load-metrics", "TEXT cpu_utilization:0.5").end();
  });
  const asking = { headers: { "endpoint-load-metrics-format": "TEXT" } };
  const { headers } = await sendRequestTo({ port: await startInboundTo(port) }, asking);
  expect(headers["endpoint-load-metrics"]).toMatch(/^TEXT application_utilization:[^ ]+$/);
});

test("an inbound HTTP port rejects CONNECT requests", async () => {
  const { port } = await aServer((_, response) => response.end());
  const tunnel = "CONNECT orders.weir:80 HTTP/1.1\r\nhost: orders.weir\r\n\r\n";
  expect(await sendRaw(await startInboundTo(port), tunnel)).toContain("HTTP/1.1 405 ");
});

test("a gRPC call goes to another instance when the program behind an inbound port is down", async () => {
  const server = await startTextServer({ unary: ({ request }, reply) => reply(null, request) });
  const ports = [await closedPort(), server.port];
  const inbound = await Promise.all(ports.map((port) => startInboundTo(port, "grpc")));
  const client = proxyEchoClient(await startGrpcProxy(inbound.map((port) => ({ port }))));
  for (let i = 0; i < 10; i++) expect(await client.say("hello")).toBe("hello");
});
