import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import type { EndpointConnection } from "../../../src/proxy/connections/endpoint-connection.ts";
import { ioBatch } from "../../../src/proxy/connections/io-batch.ts";
import { ConcurrencyLimit } from "../../../src/proxy/core/concurrency-limit.ts";
import { PoolWaitQueue } from "../../../src/proxy/core/pool-waiters.ts";
import { Http1Pool } from "../../../src/proxy/http1/connection-pool.ts";
import { RequestHeaderBlock } from "../../../src/proxy/http2/request-block.ts";
import { OPEN_FRAME } from "../../../src/proxy/mux/frames.ts";
import { MuxServer } from "../../../src/proxy/mux/mux-server.ts";
import { MuxStream } from "../../../src/proxy/mux/mux-stream.ts";
import type { RelayContext } from "../../../src/proxy/relay/relay-context.ts";
import { OutboundRequestHandler } from "../../../src/proxy/request/request-path.ts";
import { AdmissionQueue } from "../../../src/shared/core/admission-queue.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { encodeFrame } from "../../support/proxy/http2-frames.ts";
import { echoHttp2, Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { endpointAtPort, sendRaw, startProxy } from "../../support/proxy/proxy.ts";
import { startTcpService } from "../../support/proxy/tcp-service.ts";

async function proxyTo(port: number, connectTimeoutMs = 20_000) {
  const proxy = await startProxy([endpointAtPort("a", port, undefined, "http2")], {
    settings: { connectTimeoutMs, requestTimeoutMs: 3_600_000, retryAttempts: 0 },
  });
  return { proxy, client: new Http2Client(proxy) };
}

test("an overloaded agent sheds HTTP/2 requests without parsing their headers", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const handle = vi.spyOn(OutboundRequestHandler.prototype, "handle");
  const { proxy, client } = await proxyTo((await startHttp2Server(echoHttp2)).port);
  const ask = (id: number) =>
    client.ask({ method: "POST", path: `/items/${id}`, headers: { "x-id": String(id) } });
  // Warm up, so that the client has received the proxy's settings and stopped using its HPACK dynamic table.
  await ask(0);
  await ask(0);
  const hasRoom = vi.spyOn(proxy.admission.streams, "hasRoomWithin").mockReturnValue(false);
  const read = vi.spyOn(RequestHeaderBlock, "read");
  const shed = await Promise.all(Array.from({ length: 50 }, (_, id) => ask(id)));
  expect(
    new Set(shed.map(({ status, headers }) => `${status} ${headers["x-weir-reason"]}`)),
  ).toEqual(new Set(["503 UO"]));
  expect(read.mock.calls.length).toBeLessThan(10);
  expect(
    handle.mock.calls.slice(2).map(([{ method, host, path }]) => `${method} ${host}${path}`),
  ).toEqual(shed.map((_, id) => `POST orders.weir/items/${id}`));
  hasRoom.mockRestore();
  expect(JSON.parse((await ask(99)).body).headers["x-id"]).toBe("99");
});

test("an overloaded agent still checks each request's own host and token before shedding the request", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const tokens = {
    nameOf: (token: string) => (token === "right" ? "me" : undefined),
    onChange() {},
  };
  const proxy = await startProxy([], { listener: { security: { tokens } } });
  const client = new Http2Client(proxy);
  const ask = async (token: string, host = "orders.weir") => {
    const headers = { ":authority": host, "proxy-authorization": `Bearer ${token}` };
    return (await client.ask({ path: "/items", headers })).status;
  };
  await ask("right");
  await ask("right");
  vi.spyOn(proxy.admission.streams, "hasRoomWithin").mockReturnValue(false);
  expect([await ask("wrong"), await ask("right"), await ask("right", "example.com")]).toEqual([
    407, 503, 404,
  ]);
});

test.each([
  { caller: "that has requests in flight limits", isBusy: true },
  { caller: "that has become idle no longer limits", isBusy: false },
])("a caller $caller its concurrent streams to an overloaded instance", async ({ isBusy }) => {
  let [open, mostOpen] = [0, 0];
  const held: (() => void)[] = [];
  const { port } = await startHttp2Server(({ url }, response) => {
    if (url === "/held") return void held.push(() => response.end());
    if (url === "/shed")
      return void response.writeHead(503, { "x-weir-refused-by": "overload" }).end();
    mostOpen = Math.max(mostOpen, ++open);
    const finish = () => response.end(String(open--));
    // Without a concurrency limit, all requests reach the server before any response is sent.
    if (isBusy) setTimeout(finish, 30);
    else if (held.push(finish) === 90) for (const one of held.splice(0)) one();
  });
  const { client } = await proxyTo(port);
  const first = isBusy && client.ask({ path: "/held" });
  await waitUntil(() => expect(held).toHaveLength(Number(isBusy)));
  await client.ask({ path: "/shed" });
  const responses = await Promise.all(Array.from({ length: 90 }, () => client.ask()));
  expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200]));
  expect(mostOpen < 60).toBe(isBusy);
  held[0]?.();
  await first;
});

test("an HTTP/1.1 request that waits too long for an overloaded HTTP/2 instance is rejected before its timeout", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { port } = await startHttp2Server(echoHttp2);
  const { proxy } = await proxyTo(port, 3_600_000);
  vi.spyOn(ConcurrencyLimit.prototype, "isActive", "get").mockReturnValue(true);
  vi.spyOn(ConcurrencyLimit.prototype, "allows")
    .mockReturnValueOnce(true)
    .mockReturnValueOnce(true)
    .mockReturnValue(false);
  vi.spyOn(PoolWaitQueue.prototype, "takeLate").mockImplementation(function (
    this: PoolWaitQueue<object>,
  ) {
    const late = this.takeNext();
    return late ? [late] : [];
  });
  const request = "GET / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n";
  expect(await sendRaw(proxy.port, request)).toContain("its agent is overloaded");
});

test("a queued request survives a connect timeout while another connection to the endpoint carries responses", async () => {
  const server = await startHttp2Server(
    ({ url }, response) => {
      if (url === "/") return void response.end("ok");
      const timer = setInterval(() => response.write("."), 20);
      response.on("close", () => clearInterval(timer));
    },
    { maxConcurrentStreams: 1 },
  );
  let count = 0;
  const wire = await startTcpService((socket) => {
    if (++count !== 2)
      socket.pipe(connect(server.port, "127.0.0.1").on("error", () => {})).pipe(socket);
  });
  const { client, proxy } = await proxyTo(wire.port, 2_000);
  const stream = client.start({ path: "/stream" }).on("error", () => {});
  await once(stream.end(), "data");
  const first = client.ask();
  await waitUntil("the second connection is open", () => count >= 2);
  proxy.service.setSettings({ ...proxy.service.settings, connectTimeoutMs: 20_000 });
  expect((await client.ask()).body).toBe("ok");
  await first;
});

function http1PoolTo(port: number) {
  const address = { kind: "ip", value: "127.0.0.1" } as const;
  const pool = new Http1Pool({ address, port, key: "a", protocol: "http1" });
  onTestFinished(() => pool.destroy());
  const limits = { connectTimeoutMs: 20_000, idleTimeoutMs: 20_000, maxConnectionsPerEndpoint: 2 };
  const take = () =>
    new Promise<EndpointConnection>((connected, connectFailed) =>
      pool.take({ connected, connectFailed, foundNoRoom: connectFailed }, limits),
    );
  return { pool, take };
}

test("an HTTP/1.1 pool retries a connection attempt that timed out because the instance was busy", async () => {
  const { pool, take } = http1PoolTo((await startTcpService(() => undefined)).port);
  const taken = take();
  for (const connection of pool.connections) {
    connection.timedOutWhileBusy = true;
    connection.destroy("no connection in time");
  }
  expect((await taken).isUsable).toBe(true);
});

test("an HTTP/1.1 connection writes buffered headers, body and close in order", async () => {
  const received = Promise.withResolvers<string>();
  const { port } = await startTcpService((socket) => received.resolve(text(socket)));
  const connection = await http1PoolTo(port).take();
  ioBatch.open();
  connection.write("head ", Buffer.alloc(0));
  connection.write("", Buffer.from("body "));
  connection.write("last", Buffer.alloc(0));
  connection.end();
  expect(await received.promise).toBe("head body last");
});

test("an overloaded agent acknowledges a new multiplexed stream at once, but queues the stream's work", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(AdmissionQueue.prototype, "tryStart").mockReturnValue(false);
  const enqueue = vi.spyOn(AdmissionQueue.prototype, "enqueue").mockReturnValue();
  const options = { isVerified: true, accept: vi.fn(), drain: vi.fn() };
  const { port } = await startTcpService(
    (socket) =>
      void new MuxServer({ admission: new AdmissionQueues() } as RelayContext, socket, options),
  );
  const client = connect(port, "127.0.0.1").on("error", () => {});
  onTestFinished(() => void client.destroy());
  const open = encodeFrame({ type: OPEN_FRAME, flags: 0, id: 1, payload: Buffer.alloc(0) });
  client.write(open);
  expect(await once(client, "data")).toEqual([open]);
  expect(options.accept).not.toHaveBeenCalled();
  enqueue.mock.calls[0]?.[0].start(0);
  expect(options.accept).toHaveBeenCalledWith(expect.any(MuxStream));
});
