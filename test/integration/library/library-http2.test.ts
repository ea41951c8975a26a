import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import {
  constants,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import { addAbortSignal, PassThrough, Readable } from "node:stream";
import { request, WebSocket } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { WebSocketServer } from "ws";
import type { ConnectOptions } from "../../../src/apps/library/main.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

const { NGHTTP2_CANCEL, NGHTTP2_REFUSED_STREAM } = constants;
const ORDERS = "http://orders.weir/";

type Serve = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => unknown;

async function anHttp2Server(serve: Serve) {
  const sockets: Socket[] = [];
  const server = createServer().on("connection", (socket) => sockets.push(socket));
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => undefined);
    serve(stream, headers);
  });
  return { port: (await serveLocally(server)).port, sockets };
}

/** A mesh whose service `orders` has one HTTP/2 instance for each function. */
async function meshOf(instances: readonly Serve[], options: ConnectOptions = {}) {
  const { address } = await aControlPlaneServer();
  const servers = await Promise.all(instances.map(anHttp2Server));
  for (const [index, { port }] of servers.entries())
    await registerEndpoint(address, `orders-${index}`, port, { protocol: "http2" });
  const mesh = await aMesh(address, { policy: "round_robin", ...options });
  return { mesh, dispatcher: mesh.dispatcher, sockets: servers[0]?.sockets ?? [] };
}

const echo: Serve = (stream, headers) => {
  const chunks: Buffer[] = [];
  stream.on("data", (chunk: Buffer) => chunks.push(chunk));
  stream.on("end", () => {
    if (stream.closed) return;
    stream.respond({ "set-cookie": ["a=1", "b=2"] });
    stream.end(JSON.stringify({ headers, body: Buffer.concat(chunks).toString() }));
  });
};

/** Resets the stream. Node's `close` is unsuitable, because it sends END_STREAM before the reset. */
function cancel(stream: ServerHttp2Stream): void {
  addAbortSignal(AbortSignal.abort(), stream);
}

test.each(["http2", "grpc"] as const)(
  "requests to a port registered as %s share one HTTP/2 connection",
  async (protocol) => {
    const { address } = await aControlPlaneServer();
    const { port, sockets } = await anHttp2Server(echo);
    await registerEndpoint(address, "orders-1", port, { protocol });
    const mesh = await aMesh(address);
    const post = (body: string) => mesh.fetch(`${ORDERS}a?b=1`, { method: "POST", body });
    for (const [index, response] of (await Promise.all(["0", "1", "2"].map(post))).entries()) {
      expect(response.headers.getSetCookie()).toEqual(["a=1", "b=2"]);
      expect(await response.json()).toMatchObject({
        headers: { ":authority": "orders.weir", ":path": "/a?b=1", "content-length": "1" },
        body: String(index),
      });
    }
    expect(sockets).toHaveLength(1);
  },
);

test("HTTP/1.1 connection headers are dropped from HTTP/2 requests without breaking the connection", async () => {
  const { dispatcher } = await meshOf([echo]);
  const headers = ["Connection", "close", "TE", "gzip, trailers", "ETag", "a", "etag", "b"];
  const { body } = await request(ORDERS, { dispatcher, headers });
  const seen = ((await body.json()) as { headers: IncomingHttpHeaders }).headers;
  expect([seen.connection, seen["te"], seen.etag]).toEqual([undefined, "trailers", "a, b"]);
});

test("bodies stream in both directions at once", async () => {
  const { dispatcher } = await meshOf([
    (stream) => {
      stream.respond();
      stream.pipe(stream);
    },
  ]);
  const upload = new PassThrough();
  upload.write("first");
  const { body } = await request(ORDERS, { dispatcher, method: "POST", body: upload });
  const seen: string[] = [];
  for await (const chunk of body) if (seen.push(String(chunk)) === 1) upload.end("second");
  expect(seen).toEqual(["first", "second"]);
});

test("an HTTP/2 response that is read late is complete, and has its trailers", async () => {
  const closed = Promise.withResolvers<void>();
  const { dispatcher } = await meshOf([
    (stream, headers) => {
      if (headers[":path"] !== "/") return echo(stream, headers);
      stream.respond({}, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ checksum: "abc" }));
      return stream.on("close", closed.resolve).resume().end(Buffer.alloc(500_000));
    },
  ]);
  const { body, trailers } = await request(ORDERS, { dispatcher });
  await closed.promise;
  // A later response on the connection proves that the trailers have arrived.
  await (await request(`${ORDERS}later`, { dispatcher })).body.dump();
  expect((await body.bytes()).length).toBe(500_000);
  expect(trailers).toMatchObject({ checksum: "abc" });
});

test("the library fails an HTTP/2 response if undici silently drops the end of the body", async () => {
  const { dispatcher } = await meshOf([
    (stream) => {
      stream.respond({}, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ checksum: "abc" }));
      return stream.resume().end(Buffer.alloc(500_000));
    },
  ]);
  const trailed = Promise.withResolvers<void>();
  const dropListeners = (message: unknown) => {
    const { stream } = message as { stream: ServerHttp2Stream };
    stream.on("trailers", () => trailed.resolve(void stream.removeAllListeners("data")));
    stream.on(
      "resume",
      () => stream.listenerCount("data") === 0 && stream.on("data", () => undefined),
    );
  };
  subscribe("http2.client.stream.created", dropListeners);
  onTestFinished(() => void unsubscribe("http2.client.stream.created", dropListeners));
  const { body } = await request(ORDERS, { dispatcher });
  await trailed.promise;
  await expect(body.bytes()).rejects.toThrow("cannot tell whether an HTTP/2 response is whole");
});

test("an early response reaches the caller whole, and cancels the unfinished upload", async () => {
  const closed = Promise.withResolvers<void>();
  const { dispatcher } = await meshOf([
    (stream, headers) => {
      if (headers[":path"] !== "/") return echo(stream, headers);
      stream.respond({ ":status": 413 });
      return stream.on("close", closed.resolve).end(Buffer.alloc(500_000));
    },
  ]);
  const endless = new Readable({ read: () => endless.push(Buffer.alloc(10_000)) });
  const { statusCode, body } = await request(ORDERS, { dispatcher, method: "PUT", body: endless });
  await closed.promise;
  await (await request(`${ORDERS}later`, { dispatcher })).body.dump();
  expect([statusCode, (await body.bytes()).length]).toEqual([413, 500_000]);
  await waitUntil(() => expect(endless.destroyed).toBe(true));
});

test("a large upload does not fail the other requests of its connection", async () => {
  const arrived = Promise.withResolvers<ServerHttp2Stream>();
  const { mesh, dispatcher } = await meshOf([
    (stream, headers) =>
      headers[":method"] === "PUT" ? arrived.resolve(stream) : echo(stream, headers),
  ]);
  const upload = request(ORDERS, { dispatcher, method: "PUT", body: Buffer.alloc(12_000_000) });
  const stream = await arrived.promise;
  expect((await mesh.fetch(ORDERS, { method: "POST" })).status).toBe(200);
  let bytes = 0;
  await once(
    stream.on("data", (chunk) => (bytes += chunk.length)),
    "end",
  );
  stream.respond({}, { endStream: true });
  expect([(await upload).statusCode, bytes]).toEqual([200, 12_000_000]);
});

test.each<[string, (stream: ServerHttp2Stream, socket?: Socket) => unknown]>([
  ["CANCEL", cancel],
  ["NO_ERROR", (stream) => stream.destroy()],
  ["INTERNAL_ERROR", (stream) => stream.destroy(new Error("broken"))],
  ["a closed connection", (_, socket) => socket?.destroy()],
])("a response that is truncated by %s fails, even without a Content-Length", async (_, cut) => {
  const arrived = Promise.withResolvers<ServerHttp2Stream>();
  const { dispatcher, sockets } = await meshOf([
    (stream) => {
      stream.respond();
      stream.write("a part", () => arrived.resolve(stream));
    },
  ]);
  const { body } = await request(ORDERS, { dispatcher });
  cut(await arrived.promise, sockets[0]);
  await expect(body.text()).rejects.toMatchObject({ code: "ENDPOINT_FAILED" });
});

test.each(["aborted", "broken", "short"])(
  "an upload that is %s resets its HTTP/2 stream, but not the connection",
  async (how) => {
    const arrived = Promise.withResolvers<ServerHttp2Stream>();
    const { mesh, dispatcher, sockets } = await meshOf([
      (stream, headers) =>
        headers[":method"] === "PUT" ? arrived.resolve(stream) : echo(stream, headers),
    ]);
    const upload = new PassThrough();
    upload.write("a part");
    const aborter = new AbortController();
    const headers = how === "short" ? { "content-length": "100" } : {};
    const options = { dispatcher, method: "PUT", body: upload, headers, signal: aborter.signal };
    const failure = request(ORDERS, options).then(() => "no failure", String);
    const stream = await arrived.promise;
    const closed = new Promise((resolve) => stream.resume().once("close", resolve));
    const isEnded = new Promise((resolve) => stream.once("end", () => resolve(!stream.closed)));
    if (how === "aborted") aborter.abort(new Error("aborted"));
    else if (how === "broken") upload.destroy(new Error("broken"));
    else upload.end();
    expect(await failure).toMatch(how === "short" ? /length/ : how);
    expect(await Promise.race([isEnded, closed])).toBeFalsy();
    await closed;
    expect(stream.rstCode).toBe(NGHTTP2_CANCEL);
    expect((await mesh.fetch(ORDERS)).status).toBe(200);
    expect(sockets).toHaveLength(1);
  },
);

test("cancelling a response cancels its stream", async () => {
  let served: ServerHttp2Stream | undefined;
  const { mesh } = await meshOf([
    (stream) => {
      served = stream;
      stream.respond();
    },
  ]);
  await (await mesh.fetch(ORDERS)).body?.cancel();
  await waitUntil(() => expect(served?.rstCode).toBe(NGHTTP2_CANCEL));
});

const refuses: Serve = (stream) => stream.close(NGHTTP2_REFUSED_STREAM);
const resets: Serve = (stream) => stream.destroy(new Error("broken"));

test.each([
  ["refuses", "POST", refuses, ["sent", "sent"]],
  ["resets", "PUT", resets, ["sent", "sent"]],
  ["resets", "POST", resets, ["ENDPOINT_FAILED", "sent"]],
])(
  "if an instance %s HTTP/2 streams, the library retries a %s request only when that is safe",
  async (_, method, serve, expected) => {
    const { mesh } = await meshOf([serve, echo]);
    const send = () =>
      mesh.fetch(ORDERS, { method, body: "sent" }).then(
        async (response) => ((await response.json()) as { body: string }).body,
        (error) => error.code,
      );
    expect([await send(), await send()].sort()).toEqual(expected);
  },
);

test("a POST that the server rejects with GOAWAY is retried, and the earlier request completes", async () => {
  const first = Promise.withResolvers<ServerHttp2Stream>();
  let seen = 0;
  const { mesh } = await meshOf([
    (stream, headers) => {
      seen++;
      if (seen === 1) first.resolve(stream);
      else if (seen === 2) stream.session?.goaway(0, 1);
      else echo(stream, headers);
    },
  ]);
  const earlier = mesh.fetch(ORDERS);
  const stream = await first.promise;
  const response = await mesh.fetch(ORDERS, { method: "POST", body: "again" });
  expect(await response.json()).toMatchObject({ body: "again" });
  stream.respond();
  stream.end("finished");
  expect(await (await earlier).text()).toBe("finished");
});

test("after a timeout, requests use a new connection", async () => {
  const { mesh, dispatcher, sockets } = await meshOf([
    (stream, headers) => headers[":path"] === "/" && echo(stream, headers),
  ]);
  await (await mesh.fetch(ORDERS)).text();
  const silent = request(`${ORDERS}silent`, { dispatcher, method: "POST", headersTimeout: 50 });
  await expect(silent).rejects.toMatchObject({ code: "TIMEOUT" });
  expect((await mesh.fetch(ORDERS)).status).toBe(200);
  await waitUntil(() => expect(sockets[0]?.destroyed).toBe(true));
});

test("an HTTP/1.1 server that is wrongly registered as http2 still accepts WebSockets", async () => {
  const { address } = await aControlPlaneServer();
  const { server, port } = await aServer((_, response) => response.end());
  new WebSocketServer({ server }).on("connection", (socket) => socket.close(1000, "hello"));
  await registerEndpoint(address, "orders-1", port, { protocol: "http2" });
  const mesh = await aMesh(address);
  const socket = new WebSocket("ws://orders.weir/", { dispatcher: mesh.dispatcher });
  expect((await once(socket, "close"))[0]).toMatchObject({ reason: "hello" });
  await expect(mesh.fetch(ORDERS)).rejects.toMatchObject({
    code: "ENDPOINT_FAILED",
    message: expect.stringMatching(/protocol/i),
  });
});
