import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { createServer } from "node:https";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { MUX_PROTOCOL } from "../../../src/proxy/mux/frames.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities, waitForClose } from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { startInboundTo } from "../../support/proxy/inbound.ts";
import { endpointAtPort, startProxy, type TestProxyOptions } from "../../support/proxy/proxy.ts";
import { startTcpService } from "../../support/proxy/tcp-service.ts";

/** Tests HTTP/1.1 connections between two joined agents, multiplexed over a shared TLS connection. */

const ca = await testAuthority();
const identity = await ca.identity("orders");
const PATIENT = { connectTimeoutMs: 10_000, maxConnectionsPerEndpoint: 1_000 };

async function proxyTo(port: number, settings: TestProxyOptions["settings"] = PATIENT) {
  return startProxy([endpointAtPort("orders-0", port)], { identity, settings });
}

/** Starts a TCP relay in front of `port`. Tests can count and freeze the relay's connections. */
async function wireTo(port: number) {
  const inner: Socket[] = [];
  const wire = await startTcpService((socket) => {
    const onward = connect(port, "127.0.0.1").on("error", () => {});
    inner.push(onward);
    socket.pipe(onward).pipe(socket);
    socket.on("close", () => onward.destroy());
  });
  return { wire, freeze: () => inner.map((socket) => socket.unpipe()) };
}

test("300 concurrent requests need only three TLS handshakes", async () => {
  const held: (() => void)[] = [];
  const { port } = await aServer((_, response) => {
    if (held.push(() => response.end("ok")) === 300) for (const answer of held) answer();
  });
  const { wire } = await wireTo(await startInboundTo(port, "http1", identity));
  const proxy = await proxyTo(wire.port);
  const answers = await Promise.all(Array.from({ length: 300 }, () => sendRequestTo(proxy)));
  expect(new Set(answers.map(({ body }) => body))).toEqual(new Set(["ok"]));
  expect(wire.acceptedCount).toBe(3);
});

test("multiplexed bodies of any size arrive intact, however slowly they are read", async () => {
  const { port } = await aServer((incoming, response) => incoming.pipe(response));
  const proxy = await proxyTo(await startInboundTo(port, "http1", identity));
  const random = seededRandom(1);
  const digest = (bytes: Buffer) => createHash("sha1").update(bytes).digest("hex");
  const echoes = async (size: number, pauseMs: number) => {
    const body = randomBytes(size);
    const call = request(proxy.url, { method: "POST", headers: { host: "orders.weir" } }).end(body);
    const [response] = (await once(call, "response")) as [IncomingMessage];
    await delay(pauseMs);
    return digest(Buffer.concat(await response.toArray())) === digest(body);
  };
  const sizes = [12_000_000, ...Array.from({ length: 60 }, () => Math.floor(2 ** (random() * 21)))];
  const results = await Promise.all(sizes.map((size) => echoes(size, random() * 200)));
  expect(results).not.toContain(false);
}, 60_000);

test("a client that does not read applies backpressure to the server without blocking other requests", async () => {
  let sentBytes = 0;
  const piece = Buffer.alloc(64 * 1024);
  const { port } = await aServer(({ url }, response) => {
    const pump = () => {
      do sentBytes += piece.length;
      while (response.write(piece));
    };
    if (url === "/") response.end("ok");
    else response.on("drain", pump).emit("drain");
  });
  const proxy = await proxyTo(await startInboundTo(port, "http1", identity));
  const call = request(`${proxy.url}/endless`, { headers: { host: "orders.weir" } }).end();
  onTestFinished(() => void call.on("error", () => {}).destroy());
  await once(call, "response");
  await waitUntil("the program is stopped", async () => {
    const before = sentBytes;
    expect((await sendRequestTo(proxy)).body).toBe("ok");
    await delay(100);
    return sentBytes === before;
  });
  expect(sentBytes).toBeLessThan(64 * 1024 * 1024);
});

test("an unresponsive shared connection is replaced by a new connection", async () => {
  const { port } = await aServer(
    ({ url }, response) => void (url === "/" ? response.end("ok") : response.write("x")),
  );
  const { wire, freeze } = await wireTo(await startInboundTo(port, "http1", identity));
  const proxy = await proxyTo(wire.port, { connectTimeoutMs: 1_000 });
  const call = request(`${proxy.url}/open`, { headers: { host: "orders.weir" } }).end();
  onTestFinished(() => void call.on("error", () => {}).destroy());
  (await once(call, "response"))[0].on("error", () => {});
  freeze();
  await waitUntil("a response", async () => (await sendRequestTo(proxy)).body === "ok");
}, 30_000);

test("a server that terminates mutual TLS itself gets ordinary, non-multiplexed connections", async () => {
  const [svid] = identity.svids();
  const options = { ...svid, ca: ca.trust.roots, requestCert: true };
  const server = createServer(options, (_, response) => response.end("ok"));
  const proxy = await proxyTo((await serveLocally(server)).port);
  const answers = await Promise.all([
    sendRequestTo(proxy),
    sendRequestTo(proxy),
    sendRequestTo(proxy),
  ]);
  expect(answers.map(({ body }) => body)).toEqual(["ok", "ok", "ok"]);
});

test.each([
  ["an unknown type", [0, 0, 0, 99, 0, 0, 0, 0, 1]],
  ["a frame that is too long", [255, 0, 0, 0, 0, 0, 0, 0, 1]],
  ["a stream that is opened twice", [0, 0, 0, 1, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 1]],
])("the agent closes a multiplexed connection when it receives %s", async (_, bytes) => {
  const port = await startInboundTo(1, "http1", identity);
  const options = { rejectUnauthorized: false, ALPNProtocols: [MUX_PROTOCOL] };
  const socket = connectTls({ host: "127.0.0.1", port, ...options }).on("error", () => {});
  socket.resume().write(Buffer.from(bytes));
  await waitForClose(socket);
});

test("no request fails while an agent with multiplexed connections stops", async () => {
  const mesh = await aMeshWithIdentities();
  const program = () =>
    aServer((incoming, response) => incoming.resume().on("end", () => response.end("ok")));
  const leaving = await mesh.beside(identity, (await program()).port);
  await mesh.beside(identity, (await program()).port);
  const web = await mesh.agent(await ca.identity("web"));
  await web.sees(2);
  const bodies = new Set<string>();
  const send = async () => bodies.add((await web.ask({ method: "POST", body: "x" })).body);
  await Promise.all([send(), send(), send(), send()]);
  let isStopped = false;
  const stopped = leaving.stop().then(() => (isStopped = true));
  while (!isStopped) await Promise.all([send(), send(), send(), send()]);
  await stopped;
  expect([...bodies]).toEqual(["ok"]);
}, 15_000);
