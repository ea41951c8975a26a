import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { openListenerSecurity } from "../../../src/shared/listener/open-listener-security.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import {
  endpointAtPort,
  sendRaw,
  startProxy,
  type TestProxyOptions,
} from "../../support/proxy/proxy.ts";
import { alwaysRespondWith, startRawEndpoint } from "../../support/proxy/raw-endpoint.ts";

async function proxyTo(port: number, options?: TestProxyOptions) {
  return startProxy([endpointAtPort("orders-0", port)], options);
}

/** Connects a raw client that records the data it receives. The client reads nothing while paused. */
function client(port: number, allowHalfOpen = false): { socket: Socket; received: () => string } {
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen });
  let text = "";
  socket.on("error", () => {});
  socket.on("data", (bytes: Buffer) => {
    text += bytes.toString("latin1");
  });
  onTestFinished(() => void socket.destroy());
  return { socket, received: () => text };
}

const closed = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve));

const HOST = "Host: orders.weir\r\n";
const GET = `GET / HTTP/1.1\r\n${HOST}\r\n`;
const OK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

test("the agent closes the connection of a client that half-closes while it awaits a response", async () => {
  const endpoint = await startRawEndpoint((socket) => socket.on("end", () => socket.end()));
  const proxy = await proxyTo(endpoint.port);
  const { socket } = client(proxy.port, true);
  socket.end(GET);
  // The client can still receive on the half-closed connection, so the agent has to close it.
  await closed(socket.resume().once("end", () => socket.destroy()));
  await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
});

test("requests that a client sent before it closed its side are all answered", async () => {
  const endpoint = await startRawEndpoint(alwaysRespondWith(OK));
  const proxy = await proxyTo(endpoint.port);
  const { socket, received } = client(proxy.port, true);
  socket.end(GET + GET + GET);
  await closed(socket.once("end", () => socket.destroy()));
  expect(received().match(/HTTP\/1\.1 200/g)).toHaveLength(3);
});

test("data that an endpoint sends after an early response is not forwarded to the client", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (!text.endsWith("half")) return;
    socket.write(OK);
    setTimeout(() => socket.end("HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n"), 30);
  });
  const proxy = await proxyTo(endpoint.port);
  const { socket, received } = client(proxy.port);
  socket.write(`POST / HTTP/1.1\r\n${HOST}Content-Length: 10\r\n\r\nhalf`);
  await closed(socket);
  expect(received()).toMatch(/^HTTP\/1\.1 200 OK/);
  expect(received()).not.toContain("408");
});

test("the client receives the response of an endpoint that rejects an upload and closes the connection", async () => {
  const endpoint = await startRawEndpoint((socket) => {
    socket.pause();
    socket.end("HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: 3\r\n\r\nbig");
    setTimeout(() => socket.destroy(), 20);
  });
  const proxy = await proxyTo(endpoint.port);
  for (let i = 0; i < 5; i++) {
    const { socket, received } = client(proxy.port);
    socket.write(`POST / HTTP/1.1\r\n${HOST}Content-Length: 20000000\r\n\r\n`);
    const sending = setInterval(() => socket.writable && socket.write("x".repeat(200_000)), 1);
    await waitUntil(() => expect(received()).toMatch(/^HTTP\/1\.1 413 Too Large[\s\S]*big$/));
    clearInterval(sending);
    socket.destroy();
  }
  expect(proxy.service.stats.failed).toBe(0);
});

test("a slow client receives the whole response before the connection closes", async () => {
  const body = "x".repeat(8_000_000);
  const endpoint = await startRawEndpoint(
    alwaysRespondWith(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`),
  );
  const proxy = await proxyTo(endpoint.port);
  const { socket, received } = client(proxy.port);
  socket.once("data", () => {
    socket.pause();
    setTimeout(() => socket.resume(), 2_500);
  });
  socket.write(`GET / HTTP/1.1\r\n${HOST}Connection: close\r\n\r\n`);
  await closed(socket);
  expect(received().endsWith(body)).toBe(true);
});

test("an upstream connection that was paused for a slow client can serve the next client", async () => {
  const body = "x".repeat(8_000_000);
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("half")) {
      socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    } else if (text.endsWith("\r\n\r\n")) socket.write(OK);
  });
  const proxy = await proxyTo(endpoint.port, { settings: { requestTimeoutMs: 2_000 } });
  const slow = client(proxy.port);
  slow.socket.write(`POST / HTTP/1.1\r\n${HOST}Content-Length: 8\r\n\r\nhalf`);
  await new Promise((resolve) => slow.socket.once("data", resolve));
  slow.socket.pause();
  slow.socket.write("rest");
  setTimeout(() => slow.socket.resume(), 50);
  await waitUntil(() => expect(slow.received().endsWith(body)).toBe(true));
  const answer = await sendRaw(
    proxy.port,
    GET.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n"),
  );
  expect(answer).toMatch(/^HTTP\/1\.1 200 OK/);
});

test("a tunnel resumes after its client pauses, and passes on a reset by the endpoint", async () => {
  const bytes = 20_000_000;
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("\r\n\r\n")) {
      socket.write("HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
      socket.write("y".repeat(bytes));
    } else socket.resetAndDestroy();
  });
  const proxy = await proxyTo(endpoint.port);
  const { socket, received } = client(proxy.port);
  const broke = new Promise<Error>((resolve) => socket.once("error", resolve));
  socket.write(`GET / HTTP/1.1\r\n${HOST}Connection: Upgrade\r\nUpgrade: x\r\n\r\n`);
  await new Promise((resolve) => socket.once("data", resolve));
  socket.pause();
  setTimeout(() => socket.resume(), 300);
  await waitUntil(() => expect(received().length).toBeGreaterThan(bytes));
  socket.write("break");
  expect((await broke).message).toContain("ECONNRESET");
  await waitUntil(() => expect(proxy.path.inFlight).toBe(0));
});

test("a TLS listener stops even if a client never starts its handshake", async () => {
  const { cert, key } = new TestCa(scratchFolder()).issue();
  const security = openListenerSecurity({ tls: { cert, key } }, systemClock, quietLog);
  onTestFinished(() => security.stop());
  const proxy = await proxyTo(1, { listener: { security } });
  const { socket } = client(proxy.port);
  await new Promise((resolve) => socket.once("connect", resolve));
  await proxy.listener.stop(100);
});

test.each([
  { what: "OPTIONS *", request: `OPTIONS * HTTP/1.1\r\n${HOST}`, sent: OK, got: OK.slice(0, 15) },
  {
    what: "the protocol that a 426 asks for",
    request: `GET / HTTP/1.1\r\n${HOST}`,
    sent: "HTTP/1.1 426 Upgrade\r\nUpgrade: x/2\r\nConnection: upgrade\r\nContent-Length: 0\r\n\r\n",
    got: "upgrade: x/2",
  },
])("the proxy relays $what", async ({ request, sent, got }) => {
  const endpoint = await startRawEndpoint(alwaysRespondWith(sent));
  const proxy = await proxyTo(endpoint.port);
  const received = await sendRaw(proxy.port, `${request}Connection: close\r\n\r\n`);
  expect(received).toContain(got);
  expect(endpoint.received.split("\r\n")[0]).toBe(request.split("\r\n")[0]);
});

test("an endpoint that closes after every response gets a new connection for each request", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("once")) socket.end(OK);
  });
  const proxy = await proxyTo(endpoint.port);
  const post = `POST / HTTP/1.1\r\n${HOST}Content-Length: 4\r\n`;
  const statuses: string[] = [];
  for (let i = 0; i < 20; i++) {
    statuses.push((await sendRaw(proxy.port, `${post}Connection: close\r\n\r\nonce`)).slice(9, 12));
  }
  // Early requests may hit a closing connection, until the agent learns that this endpoint always closes.
  expect(statuses.slice(2).every((status) => status === "200")).toBe(true);
});

test("the agent does not retry a POST that fails on a reused connection, and responds with 502", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("first")) socket.write(OK);
    else if (text.endsWith("again")) socket.resetAndDestroy();
  });
  const proxy = await proxyTo(endpoint.port);
  const { socket, received } = client(proxy.port);
  const post = `POST / HTTP/1.1\r\n${HOST}Content-Length: 5\r\n\r\n`;
  socket.write(`${post}first`);
  await waitUntil(() => expect(received()).toMatch(/ok$/));
  socket.write(`${post}again`);
  await waitUntil(() => expect(received()).toMatch(/okHTTP\/1\.1 502 .*x-weir-reason: UR/s));
  expect(endpoint.received.match(/again/g)).toHaveLength(1);
});

test("a proxy that stops responds to an open POST, and closes the connection of an open GET", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.startsWith("POST /hinted") && socket.bytesWritten === 0)
      socket.write("HTTP/1.1 103 Early Hints\r\n\r\n");
  });
  const proxy = await proxyTo(endpoint.port);
  const [write, read] = [client(proxy.port), client(proxy.port)];
  write.socket.write(`POST / HTTP/1.1\r\n${HOST}Content-Length: 3\r\n\r\npay`);
  read.socket.write(GET);
  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`).on("error", () => {});
  onTestFinished(() => session.destroy());
  const stream = session.request({
    ":method": "POST",
    ":authority": "orders.weir",
    ":path": "/hinted",
  });
  const response = once(stream.end("pay").resume(), "response");
  await once(stream, "headers");
  await waitUntil(() => expect(endpoint.received.match(/HTTP\/1\.1/g)).toHaveLength(3));
  await Promise.all([proxy.listener.stop(100), closed(write.socket), closed(read.socket)]);
  const [head] = await response;
  expect([write.received().slice(0, 12), head[":status"], read.received()]).toEqual([
    "HTTP/1.1 502",
    502,
    "",
  ]);
  expect(proxy.path.inFlight).toBe(0);
});
