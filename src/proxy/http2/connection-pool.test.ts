import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { FakeStreamHandler } from "../../../test/support/proxy/fake-carrier.ts";
import { encodeFrame } from "../../../test/support/proxy/http2-frames.ts";
import { Http2Pool } from "./connection-pool.ts";
import type { Http2EndpointConnection, Http2ResponseReceiver } from "./endpoint-connection.ts";
import { GOAWAY, MAX_CONCURRENT_STREAMS, SETTINGS } from "./frames.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { WindowBudget } from "./window-budget.ts";

const LIMITS = { connectTimeoutMs: 10_000, idleTimeoutMs: 10_000, maxConnectionsPerEndpoint: 2 };

class Asker extends FakeStreamHandler implements Http2ResponseReceiver {
  readonly budget = new WindowBudget(0);
  readonly maxSilenceMs = Number.POSITIVE_INFINITY;
  lostBecause = "";
  isRefused = false;

  answered(): void {}

  override lost(detail: string, isRefused: boolean): void {
    this.lostBecause = detail;
    this.isRefused = isRefused;
  }
}

/**
 * Starts a server and returns a pool for it.
 * @param maxStreams the server's limit of concurrent streams per connection; with `undefined`, the server sends nothing
 */
async function poolTo(maxStreams: number | undefined) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {}).resume();
    if (maxStreams !== undefined) greet(socket, maxStreams);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const address = { kind: "ip", value: "127.0.0.1" } as const;
  const pool = new Http2Pool({ address, port, protocol: "http2", key: "a" });
  onTestFinished(() => {
    pool.destroy();
    server.close();
  });
  return { pool, sockets };
}

function greet(socket: Socket, maxStreams: number): void {
  const payload = Buffer.alloc(6);
  payload.writeUInt16BE(MAX_CONCURRENT_STREAMS);
  payload.writeUInt32BE(maxStreams, 2);
  socket.write(encodeFrame({ type: SETTINGS, flags: 0, id: 0, payload }));
}

/** Opens a stream as soon as the pool has room. */
class Request extends Asker {
  connection: Http2EndpointConnection | undefined;
  stream: Http2Stream | undefined;
  failure = "";

  constructor(pool: Http2Pool, limits = LIMITS) {
    super();
    const connection = pool.take(this, limits);
    if (connection !== undefined) this.connected(connection);
  }

  connected(connection: Http2EndpointConnection): void {
    this.connection = connection;
    this.stream = connection.openRequestStream(Buffer.alloc(0), true, this);
  }

  connectFailed(error: Error): void {
    this.failure = error.message;
  }

  foundNoRoom(): void {
    this.failure = "no room";
  }
}

function isAsked({ connection }: Request): boolean {
  return connection !== undefined;
}

test("the pool opens a second HTTP/2 connection only when the first has reached its stream limit", async () => {
  const { pool, sockets } = await poolTo(2);
  const requests = Array.from({ length: 5 }, () => new Request(pool));
  await waitUntil("four are asked", () => requests.filter(isAsked).length === 4);
  expect(requests[1]?.connection).toBe(requests[0]?.connection);
  expect(requests[2]?.connection).not.toBe(requests[0]?.connection);
  expect(pool.isFull(LIMITS)).toBe(true);
  // The last request waits for room, not for a third connection.
  requests[2]?.stream?.reset(8);
  expect(requests[4]?.connection).toBe(requests[2]?.connection);
  expect(sockets).toHaveLength(2);
});

test("no stream is opened before the endpoint's settings have arrived", async () => {
  const { pool, sockets } = await poolTo(undefined);
  const requests = [new Request(pool), new Request(pool), new Request(pool)];
  await waitUntil("it is connected", () => sockets.length === 1);
  expect(requests.filter(isAsked)).toEqual([]);
  for (const socket of sockets) greet(socket, 10);
  await waitUntil("all are asked", () => requests.every(isAsked));
  expect(sockets).toHaveLength(1);
});

test("the pool opens no further connections while an endpoint allows zero streams", async () => {
  const { pool, sockets } = await poolTo(0);
  const request = new Request(pool);
  await waitUntil("it is connected", () => sockets.length > 0);
  // Connecting a second pool gives the first pool time to receive and apply its settings.
  const other = new Request((await poolTo(10)).pool);
  await waitUntil("another one is asked", () => isAsked(other));
  for (const socket of sockets) greet(socket, 10);
  await waitUntil("it is asked", () => isAsked(request));
  expect(sockets).toHaveLength(1);
});

test("all waiting requests fail if the endpoint sends no settings", async () => {
  const { pool } = await poolTo(undefined);
  const limits = { ...LIMITS, connectTimeoutMs: 200 };
  const requests = [new Request(pool, limits), new Request(pool, limits)];
  await waitUntil("both have failed", () =>
    requests.every(({ failure }) => failure === "it sent no HTTP/2 settings within 200 ms"),
  );
  expect(pool.isUnused).toBe(true);
});

test("the pool gives no stream to a request that was removed from its queue", async () => {
  const { pool, sockets } = await poolTo(undefined);
  const [first, second] = [new Request(pool), new Request(pool)];
  await waitUntil("it is connected", () => sockets.length === 1);
  pool.forget(first);
  for (const socket of sockets) greet(socket, 10);
  await waitUntil("the other one is asked", () => isAsked(second));
  expect(isAsked(first)).toBe(false);
});

test("a connection gets no new streams after a GOAWAY", async () => {
  const { pool, sockets } = await poolTo(10);
  const [first, second] = [new Request(pool), new Request(pool)];
  await waitUntil("both are asked", () => isAsked(first) && isAsked(second));
  // This GOAWAY says that only the first stream was processed.
  const payload = Buffer.from([0, 0, 0, 1, 0, 0, 0, 0]);
  sockets[0]?.write(encodeFrame({ type: GOAWAY, flags: 0, id: 0, payload }));
  await waitUntil("the second is refused", () => second.isRefused);
  expect(first.lostBecause).toBe("");
  const third = new Request(pool);
  await waitUntil("the third is asked", () => isAsked(third));
  expect(third.connection).not.toBe(first.connection);
  first.stream?.reset(8);
  await waitUntil("the first connection closes", () => sockets[0]?.destroyed);
});

test("an HTTP/2 pool that is shutting down still serves its waiting requests", async () => {
  const { pool, sockets } = await poolTo(undefined);
  const request = new Request(pool);
  await waitUntil("it is connected", () => sockets.length === 1);
  pool.retire();
  for (const socket of sockets) greet(socket, 10);
  await waitUntil("it is asked", () => isAsked(request));
  expect(pool.isUnused).toBe(false);
  request.stream?.reset(8);
  await waitUntil("nothing is left", () => pool.isUnused);
});

test("the pool opens no stream on a connection whose writes fail", async () => {
  const { pool, sockets } = await poolTo(10);
  const first = new Request(pool);
  await waitUntil("it is asked", () => isAsked(first));
  const { connection } = first.connection ?? {};
  // Simulate a write error, after which responses may still be readable.
  connection?.socket.destroy(Object.assign(new Error("write EPIPE"), { syscall: "write" }));
  const second = new Request(pool);
  await waitUntil("the second is asked", () => isAsked(second));
  expect(second.connection).not.toBe(first.connection);
  expect(sockets).toHaveLength(2);
});

test("after many stream resets, the pool avoids a connection for 30 s, so that the server does not close it", async () => {
  const { pool } = await poolTo(10);
  const lasting = new Request(pool);
  await waitUntil("it is asked", () => isAsked(lasting));
  for (let count = 0; count < 100; count++) new Request(pool).stream?.reset(8);
  const next = new Request(pool);
  await waitUntil("the next is asked", () => isAsked(next));
  expect(next.connection).not.toBe(lasting.connection);
  expect(lasting.lostBecause).toBe("");
  // At its connection limit, the pool uses a connection even though that connection had too many resets.
  expect(lasting.connection?.hasRoom).toBe(true);
  next.connection?.leave();
  next.stream?.reset(8);
  await waitUntil("it rests", () => lasting.connection?.hasRoom === false);
  for (let seconds = 0; seconds < 30; seconds++) pool.sweep();
  expect(lasting.connection?.hasRoom).toBe(true);
});

test("an upload that uses the server's whole window does not block later requests", async () => {
  const { pool } = await poolTo(10);
  const first = new Request(pool);
  await waitUntil("it is asked", () => isAsked(first));
  const upload = first.connection?.openRequestStream(Buffer.alloc(0), false, first);
  upload?.data(Buffer.alloc(100_000), 0, 100_000, false);
  await waitUntil("the window is used", () => first.connection?.sendWindow === 0);
  pool.sweep();
  expect(first.connection?.hasRoom).toBe(true);
  pool.sweep();
  const next = new Request(pool);
  await waitUntil("the next is asked", () => isAsked(next));
  expect(next.connection).not.toBe(first.connection);
});
