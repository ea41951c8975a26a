import { once } from "node:events";
import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { waitUntilProxyIdle } from "../../support/proxy/nothing-left.ts";
import {
  closedPort,
  proxyToPorts,
  type TestProxy,
  type TestProxyOptions,
} from "../../support/proxy/proxy.ts";
import {
  echoSocket,
  readUntilEnd,
  readUntilText,
  startTcpService,
} from "../../support/proxy/tcp-service.ts";
import { openTestTcpListener } from "../../support/proxy/tcp-test-listener.ts";

/** A payload size that exceeds all buffers between client and instance. */
const MANY_BYTES = 10 * 1024 * 1024;

test("a new TCP connection goes to the instance with the fewest connections", async () => {
  const services = [await startTcpService(greet), await startTcpService(greet)];
  const proxy = await proxyTo([await closedPort(), ...services.map(({ port }) => port)]);
  const { open } = await openTestTcpListener(proxy);
  const sockets: Socket[] = [];
  for (let i = 0; i < 6; i++) {
    const socket = open();
    sockets.push(socket);
    await readUntilText(socket, "ready");
  }
  for (const { sockets: opened } of services) expect(opened.size).toBeGreaterThanOrEqual(2);
  for (const socket of sockets) socket.end();
  await waitUntilProxyIdle(proxy);
  for (const { sockets: opened } of services) expect(opened.size).toBe(0);
  expect(proxy.accessLines).toContainEqual(
    expect.objectContaining({ host: "orders.default.weir", service: "default/orders", status: 0 }),
  );
});

test.each([
  { when: "no instance is there", ports: async () => [], says: "has no endpoints" },
  {
    when: "no instance accepts",
    ports: async () => [await closedPort(), await closedPort()],
    says: "ECONNREFUSED",
  },
])("a TCP client is reset when $when, and the reason is logged", async ({ ports, says }) => {
  const proxy = await proxyTo(await ports());
  const { open, warnings } = await openTestTcpListener(proxy);
  for (let i = 0; i < 2; i++) await expect(readUntilEnd(open())).rejects.toThrow("ECONNRESET");
  // The warning is logged only once, to avoid flooding the log.
  expect(warnings).toEqual([expect.objectContaining({ why: expect.stringContaining(says) })]);
  await waitUntilProxyIdle(proxy);
});

test("either side of a TCP connection may half-close and still receive the other side's data", async () => {
  const answering = await startTcpService((socket) => {
    readUntilEnd(socket).then((all) => socket.end(`heard ${all}`), raise);
  });
  const telling = await startTcpService((socket) => {
    socket.end("bye");
    readUntilEnd(socket).then((all) => heard.push(String(all)), raise);
  });
  const heard: string[] = [];
  const first = (await openTestTcpListener(await proxyTo([answering.port]))).open();
  first.end("question");
  expect(String(await readUntilEnd(first))).toBe("heard question");
  const proxy = await proxyTo([telling.port]);
  const second = (await openTestTcpListener(proxy)).open();
  expect(String(await readUntilEnd(second))).toBe("bye");
  second.end("late");
  await waitUntil(() => expect(heard).toEqual(["late"]));
  await waitUntilProxyIdle(proxy);
});

test("a TCP connection that the instance resets is reset at the client and not retried", async () => {
  const service = await startTcpService(greet);
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  await readUntilText(socket, "ready");
  const ended = readUntilEnd(socket);
  for (const open of service.sockets) open.resetAndDestroy();
  await expect(ended).rejects.toThrow("ECONNRESET");
  await waitUntilProxyIdle(proxy);
  expect(service.acceptedCount).toBe(1);
  expect(proxy.accessLines).toEqual([expect.objectContaining({ flags: "UR", attempts: 1 })]);
});

test("a reset that follows the client's last TLS record is no failure", async () => {
  const closeNotify = Buffer.concat([Buffer.from("1703030013", "hex"), Buffer.alloc(19)]);
  const service = await startTcpService((socket) => {
    socket.on("data", (bytes) =>
      String(bytes) === "query" ? socket.write("row") : socket.resetAndDestroy(),
    );
  });
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  socket.write("query");
  await readUntilText(socket, "row");
  const ended = readUntilEnd(socket);
  socket.write(closeNotify);
  await expect(ended).rejects.toThrow("ECONNRESET");
  await waitUntilProxyIdle(proxy);
  expect(proxy.accessLines).toEqual([expect.not.objectContaining({ flags: "UR" })]);
});

test("a client's TCP reset is propagated to the instance", async () => {
  const endings: string[] = [];
  const service = await startTcpService((socket) => {
    greet(socket);
    socket.on("error", ({ message }) => endings.push(message));
  });
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  await readUntilText(socket, "ready");
  socket.resetAndDestroy();
  await waitUntil(() => expect(endings).toEqual([expect.stringContaining("ECONNRESET")]));
  await waitUntilProxyIdle(proxy);
});

test("slow readers receive 10 MB intact in both directions", async () => {
  const bytes = Buffer.alloc(MANY_BYTES, "0123456789");
  const received: Buffer[] = [];
  const service = await startTcpService((socket) => {
    socket.end(bytes);
    readSlowly(socket).then((all) => received.push(all), raise);
  });
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  socket.end(bytes);
  const answer = await readSlowly(socket);
  await waitUntil(() => expect(received.length).toBe(1));
  for (const all of [answer, ...received]) expect(all.equals(bytes)).toBe(true);
  await waitUntilProxyIdle(proxy);
});

test("a TCP connection stays open after its instance is removed from the service", async () => {
  const service = await startTcpService(echoSocket);
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  socket.write("before");
  await readUntilText(socket, "before");
  proxy.service.update([]);
  proxy.retire("orders-0");
  socket.write("after");
  await readUntilText(socket, "after");
  expect(proxy.service.inFlightOf("orders-0", "orders-0-run")).toBe(1);
  socket.end();
  await waitUntilProxyIdle(proxy);
});

test("a TCP connection is released when the instance has closed it completely, even if the client keeps its socket open", async () => {
  const service = await startTcpService((socket) => socket.end("bye"));
  const proxy = await proxyTo([service.port]);
  const socket = (await openTestTcpListener(proxy)).open();
  socket.allowHalfOpen = true;
  expect(String(await readUntilEnd(socket))).toBe("bye");
  expect(proxy.service.stats.inFlight).toBe(1);
  // Simulates the kernel's reset in reply to a keep-alive probe, a minute after a server has closed its socket.
  for (const one of service.sockets) one.resetAndDestroy();
  await waitUntil(() => expect(proxy.service.stats).toMatchObject({ inFlight: 0, failed: 0 }));
});

test("a TCP connection beyond the per-endpoint limit is reset if the connect timeout is set explicitly", async () => {
  const service = await startTcpService(greet);
  const proxy = await proxyTo([service.port], {
    settings: { maxConnectionsPerEndpoint: 1, connectTimeoutMs: 1_000, limitsPoolWait: true },
  });
  const { open, warnings } = await openTestTcpListener(proxy);
  const first = open();
  await readUntilText(first, "ready");
  await expect(readUntilEnd(open())).rejects.toThrow("ECONNRESET");
  expect(warnings).toEqual([
    expect.objectContaining({ why: expect.stringContaining("maxConnectionsPerEndpoint") }),
  ]);
  first.end();
  await waitUntilProxyIdle(proxy);
  await readUntilText(open(), "ready");
});

test("a stopping TCP listener closes its port and lets open connections finish", async () => {
  const proxy = await proxyTo([(await startTcpService(echoSocket)).port]);
  const listener = await openTestTcpListener(proxy);
  const socket = listener.open();
  socket.write("1");
  await readUntilText(socket, "1");
  const stopped = listener.listener.stop(60_000);
  // The listener first accepts the connections that are already queued.
  await waitUntil("the port is closed", () =>
    readUntilEnd(listener.open().end()).then(
      () => false,
      ({ code }) => code === "ECONNREFUSED",
    ),
  );
  socket.write("2");
  await readUntilText(socket, "2");
  socket.end();
  await stopped;
});

test("a stopping TCP listener closes the remaining connections after the grace period", async () => {
  const proxy = await proxyTo([(await startTcpService(greet)).port]);
  const listener = await openTestTcpListener(proxy);
  const socket = listener.open();
  await readUntilText(socket, "ready");
  const closed = once(socket, "close");
  await listener.listener.stop(1);
  socket.end();
  await closed;
  await waitUntilProxyIdle(proxy);
});

test.runIf(process.platform === "linux")(
  "a new TCP listener takes over the port of a running listener",
  async () => {
    const old = await openTestTcpListener(await proxyTo([(await startTcpService(greet)).port]));
    const proxy = await proxyTo([(await startTcpService(greet)).port]);
    const listen = `127.0.0.1:${old.port}`;
    await expect(openTestTcpListener(proxy, { listen })).rejects.toThrow(
      "another process holds it",
    );
    const successor = await openTestTcpListener(proxy, { listen }, true);
    await old.listener.stop(0);
    await readUntilText(successor.open(), "ready");
    expect(proxy.path.inFlight).toBe(1);
  },
);

function greet(socket: Socket): void {
  socket.write("ready");
  socket.resume();
  socket.on("end", () => socket.end());
}

/** Reads all data, pausing after each chunk so that the buffers along the path fill up. */
function readSlowly(socket: Socket): Promise<Buffer> {
  socket.on("data", () => {
    socket.pause();
    setTimeout(() => socket.resume(), 1);
  });
  return readUntilEnd(socket);
}

async function proxyTo(
  ports: readonly number[],
  options: TestProxyOptions = {},
): Promise<TestProxy> {
  const settings = { policy: "least_request", ...options.settings } as const;
  return proxyToPorts(ports, { ...options, settings }, "tcp");
}

function raise(error: unknown): never {
  throw error;
}
