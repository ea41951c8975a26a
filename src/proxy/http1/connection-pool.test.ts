import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import type { ConnectionUser, EndpointConnection } from "../connections/endpoint-connection.ts";
import { EndpointSocket } from "../connections/endpoint-socket.ts";
import { Http1Pool } from "./connection-pool.ts";

const LIMITS = { connectTimeoutMs: 1_000, idleTimeoutMs: 1_000, maxConnectionsPerEndpoint: 1 };

async function listen(accept: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    accept(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

async function poolTo(accept: (socket: Socket) => void, isExternal = false): Promise<Http1Pool> {
  const port = await listen(accept);
  const address = { kind: "ip", value: "127.0.0.1" } as const;
  const pool = new Http1Pool({ address, port, protocol: "http1", key: "a", isExternal });
  onTestFinished(() => pool.destroy());
  return pool;
}

function next(
  pool: Http1Pool,
  isUnrepeatable = false,
  maxConnectionsPerEndpoint = 1,
): Promise<EndpointConnection> {
  return new Promise((connected, connectFailed) => {
    const connection = pool.take(
      { connected, connectFailed, foundNoRoom: connectFailed, isUnrepeatable },
      { ...LIMITS, maxConnectionsPerEndpoint },
    );
    if (connection !== undefined) connected(connection);
  });
}

/** Sends a request, and resolves when the endpoint responds. Pauses reading then, unless `readsOn`. */
function ask(connection: EndpointConnection, readsOn: boolean): Promise<void> {
  return new Promise((resolve) => {
    const received = (): boolean => {
      resolve();
      return readsOn;
    };
    const user: ConnectionUser = { received, endpointEnded() {}, drained() {}, closed() {} };
    connection.user = user;
    connection.write("?", Buffer.alloc(0));
  });
}

test.each([
  [true, 2],
  [false, 1],
])(
  "with dropsUnwantedDials=%s, a cancelled request and the next one make %i connection attempts",
  async (dropsUnwantedDials, count) => {
    const pool = await poolTo(() => {});
    const limits = { ...LIMITS, maxConnectionsPerEndpoint: 9, dropsUnwantedDials };
    const cancelled = { connected() {}, connectFailed() {}, foundNoRoom() {} };
    pool.take(cancelled, limits);
    const [first] = pool.connections;
    pool.forget(cancelled);
    const second = await new Promise((connected, connectFailed) => {
      pool.take({ connected, connectFailed, foundNoRoom: connectFailed }, limits);
    });
    expect(new Set([first, second]).size).toBe(count);
  },
);

test("the pool does not reuse a connection that was closed during a request", async () => {
  const pool = await poolTo(() => {});
  const first = await next(pool);
  const second = next(pool);
  first.destroy();
  pool.release(first);
  expect(await second).not.toBe(first);
});

/** Returns a function that lets time pass for the pool, with a sweep for each full second. */
function fakeIdleTime(pool: Http1Pool): (ms: number) => void {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  return (ms) => {
    vi.advanceTimersByTime(ms);
    for (let second = 1; second <= ms / 1_000; second++) pool.sweep();
  };
}

test.each([
  { limit: 9, connections: [0, 1, 1, 1, 1] },
  { limit: 1, connections: [0, 1, 2, 3, 4] },
])(
  "over TLS with $limit connections, a POST reuses one only while the server is known to keep it",
  async ({ limit, connections }) => {
    const port = await listen(() => {});
    const address = { kind: "ip", value: "127.0.0.1" } as const;
    const tls = { kind: "backend" } as never;
    // The stand-in for TLS completes its handshake as soon as it has connected.
    const dialer = {
      connect() {
        const socket = connect(port, "127.0.0.1");
        return socket.once("connect", () => setImmediate(() => socket.emit("secureConnect")));
      },
    };
    const target = { address, port, protocol: "http1", key: "a", isExternal: true, tls } as const;
    const pool = new Http1Pool(target, { dialer } as never);
    onTestFinished(() => pool.destroy());
    const idle = fakeIdleTime(pool);
    const used: EndpointConnection[] = [];
    for (const gapMs of [6_000, 6_000, 6_000, 10_000, 0]) {
      const connection = await next(pool, true, limit);
      used.push(connection);
      pool.release(connection);
      idle(gapMs);
    }
    expect(used.map((one) => used.indexOf(one))).toEqual(connections);
  },
);

test.each([
  [true, undefined, false],
  [true, 10, true],
  [false, undefined, true],
])(
  "after 0.6 idle seconds, with unrepeatable=%s and timeout=%s, a connection is reused: %s",
  async (isUnrepeatable, seconds, isReused) => {
    const pool = await poolTo(() => {});
    const first = await next(pool);
    const idle = fakeIdleTime(pool);
    pool.release(first, seconds);
    idle(600);
    expect((await next(pool, isUnrepeatable)) === first).toBe(isReused);
  },
);

test.each([
  [false, 3, true],
  [false, 4, false],
  [true, 54, true],
  [true, 55, false],
])(
  "with external=%s and no Keep-Alive header, a connection is reused after %d idle seconds: %s",
  async (isExternal, seconds, isReused) => {
    const pool = await poolTo(() => {}, isExternal);
    const first = await next(pool);
    pool.release(first);
    for (let i = 0; i < seconds; i++) pool.sweep();
    expect((await next(pool)) === first).toBe(isReused);
  },
);

test("after a server has closed a connection that was idle for 100 ms, a POST stays well below that time", async () => {
  const accepted: Socket[] = [];
  const pool = await poolTo((socket) => accepted.push(socket));
  const idle = fakeIdleTime(pool);
  const first = await next(pool);
  pool.release(first);
  pool.release(await next(pool));
  idle(100);
  (await waitUntil("the server accepts", () => accepted[0])).end();
  await waitUntil(() => expect(pool.isUnused).toBe(true));
  const second = await next(pool);
  for (const [idleMs, isReused] of [
    [40, true],
    [90, false],
  ] as const) {
    pool.release(second);
    idle(idleMs);
    expect((await next(pool, true)) === second).toBe(isReused);
  }
});

test("a paused connection is resumed for the next request", async () => {
  const pool = await poolTo((socket) => socket.on("data", () => socket.write("!")));
  const connection = await next(pool);
  await ask(connection, false);
  pool.release(connection);
  expect(await next(pool)).toBe(connection);
  await ask(connection, true);
});

test("the pool does not reuse connections to an endpoint that closes each connection after one response", async () => {
  const pool = await poolTo((socket) => setTimeout(() => socket.end(), 20));
  pool.release(await next(pool));
  await waitUntil(() => expect(pool.isUnused).toBe(true));
  const later = await next(pool);
  pool.release(later);
  expect(await next(pool)).not.toBe(later);
});

test("an endpoint socket can still read a response that arrived before a write failed", async () => {
  const port = await listen((socket) => {
    socket.pause();
    socket.write("refused", () => setTimeout(() => socket.resetAndDestroy(), 20));
  });
  let answer = "";
  const buffer = Buffer.alloc(100);
  const callback = (length: number): boolean => {
    answer += buffer.toString("latin1", 0, length);
    return true;
  };
  const socket = new EndpointSocket({ allowHalfOpen: true, onread: { buffer, callback } });
  socket.on("error", () => {});
  socket.pause();
  socket.connect(port, "127.0.0.1");
  const writing = setInterval(() => socket.isDeaf || socket.write("x"), 5);
  await waitUntil(() => expect(socket.isDeaf).toBe(true));
  clearInterval(writing);
  socket.resume();
  await waitUntil(() => expect(answer).toBe("refused"));
});
