import { once } from "node:events";
import {
  type ClientHttp2Stream,
  constants,
  type Http2ServerRequest,
  type Http2ServerResponse,
} from "node:http2";
import { setTimeout as delay } from "node:timers/promises";
import { Metadata } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { ECHO_METHODS, startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { echoHttp2, Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { endpointAtPort, startProxy, type TestProxy } from "../../support/proxy/proxy.ts";
import { startRawHttp2Endpoint } from "../../support/proxy/raw-http2-endpoint.ts";
import { proxyEchoClient, startGrpcProxy } from "../../support/proxy/relayed-grpc.ts";

/** Tests that clients which share the agent's connections to an endpoint do not affect each other. */

const PATIENCE_MS = 20_000;

/** Larger than any flow control window, so the sender has to wait for the reader. */
const LONG = "x".repeat(16 * 1024 * 1024);

async function proxyTo(
  listener: (request: Http2ServerRequest, response: Http2ServerResponse) => void,
): Promise<TestProxy> {
  const { port } = await startHttp2Server(listener);
  // These tests leave streams unread while other streams finish, which takes long on a busy machine.
  const settings = { idleTimeoutMs: 300_000, requestTimeoutMs: 300_000 };
  const endpoint = endpointAtPort("orders-0", port, undefined, "http2");
  return startProxy([endpoint], { settings });
}

test("a client that reads slowly does not block other clients", async () => {
  const proxy = await proxyTo((request, response) => {
    response.end(request.url === "/long" ? LONG : LONG.slice(0, 300_000));
  });
  const slow = Array.from({ length: 10 }, () => new Http2Client(proxy).start({ path: "/long" }));
  for (const stream of slow) stream.end();
  await Promise.all(slow.map((stream) => once(stream, "response")));
  const client = new Http2Client(proxy);
  for (let count = 0; count < 20; count++) expect((await client.ask()).body.length).toBe(300_000);
  for (const stream of slow) {
    const bytes = Buffer.concat(await stream.toArray());
    expect(bytes.length).toBe(LONG.length);
  }
});

test("a request body that the service does not read does not block other requests", async () => {
  const waiting: Http2ServerRequest[] = [];
  const proxy = await proxyTo((request, response) => {
    if (request.url === "/long") waiting.push(request);
    else request.resume();
    request.on("end", () => response.end("all of it"));
  });
  const slow = Array.from({ length: 10 }, () =>
    new Http2Client(proxy).ask({ method: "POST", path: "/long", body: LONG }),
  );
  await waitUntil("all have begun", () => waiting.length === slow.length);
  const client = new Http2Client(proxy);
  for (let count = 0; count < 20; count++) {
    const answer = await client.ask({ method: "POST", body: LONG.slice(0, 300_000) });
    expect(answer.body).toBe("all of it");
  }
  for (const request of waiting) request.resume();
  expect((await Promise.all(slow)).map(({ body }) => body)).toEqual(slow.map(() => "all of it"));
});

test("a client that aborts in the middle of a response does not affect other clients", async () => {
  const proxy = await proxyTo((_request, response) => response.end(LONG));
  for (let count = 0; count < 50; count++) {
    const client = new Http2Client(proxy);
    const stream = client.start();
    stream.on("error", () => undefined);
    stream.end();
    await once(stream, "response");
    // Alternates between cancelling the stream and closing the connection.
    if (count % 2 === 0) stream.close(constants.NGHTTP2_CANCEL);
    else client.session.destroy();
  }
  expect((await new Http2Client(proxy).ask()).body.length).toBe(LONG.length);
  await waitUntil("nothing is in flight", () => proxy.path.inFlight === 0);
});

test.each([
  { connection: "a new", isWarm: false },
  { connection: "a known", isWarm: true },
])(
  "gRPC calls beyond the server's stream limit wait and succeed on $connection connection",
  async (way) => {
    const held: (() => void)[] = [];
    const server = await startTextServer(
      {
        unary: ({ request }, reply) => {
          if (request === "hold") held.push(() => reply(null, "held"));
          else reply(null, "done");
        },
      },
      { "grpc.max_concurrent_streams": 2 },
    );
    const client = proxyEchoClient(await startGrpcProxy([server]));
    if (way.isWarm) await client.say();
    let isOver = false;
    const answers = Promise.all(Array.from({ length: 20 }, () => client.say("hold"))).finally(
      () => {
        isOver = true;
      },
    );
    await waitUntil("all are answered", () => {
      for (const answer of held.splice(0)) answer();
      return isOver;
    });
    expect(await answers).toEqual(Array.from({ length: 20 }, () => "held"));
  },
);

test("headers that span several HTTP/2 frames are relayed", async () => {
  let received = "";
  const server = await startTextServer({
    unary: ({ metadata }, reply) => {
      received = String(metadata.get("long"));
      const trailing = new Metadata();
      trailing.set("long", received);
      reply(null, "done", trailing);
    },
  });
  const { client } = proxyEchoClient(await startGrpcProxy([server]));
  const { path, requestSerialize, responseDeserialize } = ECHO_METHODS.unary;
  const metadata = new Metadata();
  const text = "0123456789".repeat(2_500);
  metadata.set("long", text);
  const call = client.makeUnaryRequest(
    path,
    requestSerialize,
    responseDeserialize,
    "hello",
    metadata,
    () => undefined,
  );
  const [status] = await once(call, "status");
  expect(status.code).toBe(0);
  expect(received).toBe(text);
  expect(String(status.metadata.get("long"))).toBe(text);
});

test("a gRPC call without a deadline may outlast the request timeout", async () => {
  const server = await startTextServer({
    clientStream: (_call, reply) => void delay(300).then(() => reply(null, "done")),
  });
  const proxy = await startGrpcProxy([server], { settings: { requestTimeoutMs: 50 } });
  expect(await proxyEchoClient(proxy).clientStream(["hello"])).toBe("done");
});

test.runIf(IS_LINUX)(
  "no gRPC call fails while an agent hands its port over to a new agent",
  async () => {
    const [a] = await startGrpcEchoServers("a");
    const listen = { takeOver: true };
    const old = await startGrpcProxy([a], listen);
    const client = proxyEchoClient(old);
    const held = Array.from({ length: 5 }, () => client.say("hold"));
    await waitUntil("calls are under way", () => a.heldCount === 5);
    await startGrpcProxy([a], { ...listen, listen: old.address });
    const stopped = old.listener.stop(PATIENCE_MS);
    const answers: string[] = [];
    for (let round = 0; round < 50; round++) answers.push(await client.say());
    expect(answers.filter((answer) => answer !== "a")).toEqual([]);
    a.release();
    expect(await Promise.all(held)).toEqual(held.map(() => "a"));
    await stopped;
  },
);

test("the proxy refuses new streams from a client that has too many unread responses", async () => {
  const answer = "x".repeat(60_000);
  const proxy = await proxyTo((_request, response) => void response.end(answer));
  const client = new Http2Client(proxy, { initialWindowSize: 0 });
  const unread: ClientHttp2Stream[] = [];
  let isRefused = false;
  while (!isRefused && unread.length < 2_000) {
    const streams = Array.from({ length: 50 }, () => client.start());
    for (const stream of streams) stream.on("error", () => undefined).end();
    const begun = await Promise.all(
      streams.map((stream) =>
        once(stream, "response").then(
          () => true,
          () => false,
        ),
      ),
    );
    unread.push(...streams.filter((_stream, index) => begun[index]));
    isRefused = begun.includes(false);
  }
  expect(isRefused).toBe(true);
  client.session.settings({ initialWindowSize: 1_000_000 });
  for (const stream of unread) {
    expect(Buffer.concat(await stream.toArray())).toHaveLength(answer.length);
  }
  expect((await client.ask()).status).toBe(200);
});

test("headers above the instance's own limit yield 431 for HTTP/1.1 and HTTP/2 clients", async () => {
  const { port, sessions } = await startHttp2Server(echoHttp2, { maxHeaderListSize: 8_192 });
  const proxy = await startProxy([endpointAtPort("orders-0", port, undefined, "http2")]);
  const client = new Http2Client(proxy);
  const large = { headers: { large: "x".repeat(9_000) } };
  for (const { status, body } of [await client.ask(large), await sendRequestTo(proxy, large)]) {
    expect(status).toBe(431);
    expect(body).toContain("it accepts 8192 bytes of headers");
  }
  expect((await client.ask({ headers: { large: "x".repeat(7_000) } })).status).toBe(200);
  expect(sessions.size).toBe(1);
  expect(proxy.service.stats.failed).toBe(0);
});

test("a client that cancels over a thousand requests does not break another client's stream", async () => {
  let count = 0;
  const proxy = await proxyTo((request, response) => {
    count++;
    if (request.method === "POST") echoHttp2(request, response);
  });
  const other = new Http2Client(proxy).start({ method: "POST" });
  other.write("still ");
  // Node's server closes a connection after 1,000 resets.
  for (let round = 0; round < 25; round++) {
    const client = new Http2Client(proxy);
    for (let at = 0; at < 50; at++) client.start().on("error", () => undefined);
    await waitUntil("all have arrived", () => count === 1 + 50 * (round + 1));
    client.session.destroy();
  }
  other.end("here");
  expect(Buffer.concat(await other.toArray()).toString()).toContain("still here");
});

test("calls to a frozen instance fail early only for clients that use keepalive", async () => {
  const endpoint = await startRawHttp2Endpoint([]);
  const orders = endpointAtPort("orders-0", endpoint.port, undefined, "grpc");
  const proxy = await startProxy([orders], { settings: { idleTimeoutMs: 300_000 } });
  const patient = proxyEchoClient(proxy).say();
  const pinging = proxyEchoClient(proxy, { "grpc.keepalive_time_ms": 20 }).say();
  await waitUntil("both have arrived", () => proxy.service.stats.inFlight === 2);
  const target = proxy.service.targetOf(orders, "grpc");
  const pool = target && proxy.pools.http2.poolFor(target);
  // Each call of `sweep` advances the pool's keepalive timers by one second.
  await waitUntil("one has ended", () => {
    pool?.sweep();
    return proxy.service.stats.inFlight < 2;
  });
  expect(await pinging).toMatch(/^14: .*did not answer a keepalive probe/);
  expect(proxy.service.stats.inFlight).toBe(1);
  for (let seconds = 0; seconds < 300; seconds++) pool?.sweep();
  expect(await patient).toMatch(/^14: .*did not answer a keepalive probe/);
});

test("calls to an idle instance stay open while it answers keepalive probes", async () => {
  const { port, sessions } = await startHttp2Server(() => undefined);
  const orders = endpointAtPort("orders-0", port, undefined, "grpc");
  const proxy = await startProxy([orders]);
  void proxyEchoClient(proxy, { "grpc.keepalive_time_ms": 20 }).say();
  await waitUntil("it is connected", () => sessions.size === 1);
  let probeCount = 0;
  for (const session of sessions) session.on("remoteSettings", () => probeCount++);
  const target = proxy.service.targetOf(orders, "grpc");
  await waitUntil("a minute has passed", () => {
    if (target !== undefined) proxy.pools.http2.poolFor(target).sweep();
    return probeCount >= 10;
  });
  expect(proxy.service.stats).toMatchObject({ inFlight: 1, failed: 0 });
});
