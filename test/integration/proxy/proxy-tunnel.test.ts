import { readFileSync } from "node:fs";
import { createServer as createTlsServer } from "node:https";
import { expect, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { serveLocally } from "../../support/harness/local-server.ts";
import { hasTool } from "../../support/harness/requirements.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { waitUntilProxyIdle } from "../../support/proxy/nothing-left.ts";
import {
  closedPort,
  proxyToPorts,
  sendRaw,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";
import { echoSocket, readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";
import { connectViaProxy } from "../../support/proxy/tunnel.ts";

const CONNECT = "CONNECT orders.weir:80 HTTP/1.1\r\nHost: orders.weir:80\r\n\r\n";
const GET = "GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n\r\n";

test("Node's built-in fetch with http_proxy is load-balanced per request", async () => {
  const proxy = await proxyToPorts([await named("a"), await named("b")]);
  const script = `
    for (let i = 0; i < 4; i++) console.log(await (await fetch("http://orders.weir/")).text());`;
  const env = { NODE_USE_ENV_PROXY: "1", http_proxy: proxy.url, no_proxy: "" };
  const answers = await output(process.execPath, ["--input-type=module", "-e", script], env);
  expect(answers.split("\n").toSorted().join("")).toBe("aabb");
  await waitUntilProxyIdle(proxy);
});

test.runIf(hasTool("curl"))(
  "curl reaches plaintext and TLS services with --proxytunnel",
  async () => {
    const { cert, key } = new TestCa(scratchFolder()).issue({ names: "DNS:orders.weir" });
    const pair = { cert: readFileSync(cert), key: readFileSync(key) };
    const server = createTlsServer(pair, (_request, response) => response.end("secret"));
    const plain = await proxyToPorts([await named("plain")]);
    const secure = await proxyToPorts([(await serveLocally(server)).port]);
    const curl = (proxy: TestProxy, url: string) =>
      output("curl", ["-sS", "--insecure", "--proxytunnel", "--proxy", proxy.url, url]);
    expect(await curl(plain, "http://orders.weir/")).toBe("plain");
    expect(await curl(secure, "https://orders.weir/")).toBe("secret");
    await waitUntilProxyIdle(secure);
    // curl does not wait for the server's last bytes, so its close may be logged as a broken connection.
    expect(secure.accessLines).toContainEqual(
      expect.objectContaining({ method: "CONNECT", endpoint: "orders-0" }),
    );
  },
);

test("a WebSocket goes through a tunnel", async () => {
  const { server, port } = await startServer((_request, response) => response.end());
  const sockets = new WebSocketServer({ server });
  sockets.on("connection", (socket) => socket.on("message", (data) => socket.send(data)));
  const proxy = await proxyToPorts([port]);
  const { socket } = await connectViaProxy(proxy.port, "orders.weir:80");
  const client = new WebSocket("ws://orders.weir/chat", { createConnection: () => socket });
  await new Promise((resolve) => client.once("open", resolve));
  const answer = new Promise((resolve) => client.once("message", resolve));
  client.send("hello");
  expect(String(await answer)).toBe("hello");
  client.close();
  await waitUntilProxyIdle(proxy);
});

test("bytes sent immediately after the CONNECT request are not lost", async () => {
  const proxy = await proxyToPorts([await named("a")]);
  const received = await sendRaw(proxy.port, CONNECT + GET);
  expect(received).toMatch(/^HTTP\/1\.1 200 Connection established\r\n\r\nHTTP\/1\.1 200 OK\r\n/);
});

test("in a tunnel to a tcp service, the server may send first", async () => {
  const service = await startTcpService((socket) => socket.end("220 ready\r\n"));
  const proxy = await proxyToPorts([service.port], {}, "tcp");
  const { status, socket } = await connectViaProxy(proxy.port, "orders.weir:25");
  expect(status).toBe(200);
  expect(await readUntilText(socket, "\n")).toBe("220 ready\r\n");
  socket.end();
  await waitUntilProxyIdle(proxy);
  expect(proxy.accessLines).toContainEqual(
    expect.objectContaining({ method: "CONNECT", status: 200, flags: "" }),
  );
});

test.each([
  { words: "a line of another protocol", sent: "PING\r\n" },
  { words: "bytes that no text begins with", sent: "\x00\x00\x00\x08" },
  { words: "what could become HTTP, and does not go on", sent: "PING" },
])("a tunnel that starts with $words is relayed as plain TCP", async ({ sent }) => {
  const proxy = await proxyToPorts([(await startTcpService(echoSocket)).port]);
  const { socket } = await connectViaProxy(proxy.port, "orders.weir:6379");
  socket.write(sent);
  expect(await readUntilText(socket, sent)).toBe(sent);
  socket.end();
  await waitUntilProxyIdle(proxy);
});

test("a CONNECT to a host outside the mesh is rejected with a no_proxy hint", async () => {
  // Even a catch-all path route does not match a CONNECT.
  const route = { pathPrefix: "/", namespace: "default", service: "orders", stripPrefix: false };
  const proxy = await proxyToPorts([await named("a")], { routes: [route] });
  const answer = await connectViaProxy(proxy.port, "example.com:443");
  expect(answer).toMatchObject({ status: 502, reason: "NR" });
  expect(await answer.text).toContain("no_proxy=example.com");
  await waitUntilProxyIdle(proxy);
});

test.each([
  { host: "unknown.weir", because: "weir register unknown" },
  { host: "orders.weir", because: "no endpoint" },
])(
  "a request in a tunnel to $host gets an error that explains why no instance is available",
  async ({ host, because }) => {
    const proxy = await proxyToPorts([]);
    const { status, socket } = await connectViaProxy(proxy.port, `${host}:80`);
    expect(status).toBe(200);
    socket.write(`GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
    expect(await readUntilText(socket, because)).toContain(because);
    socket.end();
    await waitUntilProxyIdle(proxy);
  },
);

test("an absolute URL with a host outside the mesh is rejected with a no_proxy hint", async () => {
  const proxy = await proxyToPorts([]);
  const ask = (head: string) => sendRaw(proxy.port, `${head}\r\nConnection: close\r\n\r\n`);
  const outside = await ask("GET http://example.com/x HTTP/1.1\r\nHost: example.com");
  expect(outside).toMatch(/^HTTP\/1\.1 502 .*no_proxy=example\.com/s);
  expect(await ask("GET /x HTTP/1.1\r\nHost: example.com")).toMatch(/^HTTP\/1\.1 404 /);
});

test("a CONNECT to an unreachable tcp service gets a 502", async () => {
  const dead = await proxyToPorts([await closedPort()], {}, "tcp");
  expect(await connectViaProxy(dead.port, "orders.weir:1")).toMatchObject({
    status: 502,
    reason: "UF",
  });
  await waitUntilProxyIdle(dead);
});

test("an upstream failure after the 200 response to CONNECT resets the client's connection", async () => {
  const proxy = await proxyToPorts([await closedPort()]);
  const { status, socket } = await connectViaProxy(proxy.port, "orders.weir:443");
  expect(status).toBe(200);
  const failed = new Promise<NodeJS.ErrnoException>((resolve) => socket.once("error", resolve));
  socket.write("\x16\x03\x01");
  expect((await failed).code).toBe("ECONNRESET");
  await waitUntilProxyIdle(proxy);
});

test("revoking the token of a CONNECT request closes its tunnel", async () => {
  let right = "right";
  let changed = (): void => undefined;
  const tokens = {
    nameOf: (token: string) => (token === right ? "me" : undefined),
    onChange(listener: () => void) {
      changed = listener;
    },
  };
  const proxy = await proxyToPorts([await named("a")], { listener: { security: { tokens } } });
  expect((await connectViaProxy(proxy.port, "orders.weir:80")).status).toBe(407);
  const headers = { "proxy-authorization": "Bearer right" };
  const { socket } = await connectViaProxy(proxy.port, "orders.weir:80", headers);
  socket.write(GET);
  expect(await readUntilText(socket, "\r\n\r\n")).toMatch(/^HTTP\/1\.1 200 /);
  const closed = new Promise((resolve) => socket.once("close", resolve));
  right = "new";
  changed();
  await closed;
});

test("an unused tunnel is closed at shutdown like an idle connection", async () => {
  const proxy = await proxyToPorts([await named("a")]);
  const { socket } = await connectViaProxy(proxy.port, "orders.weir:80");
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.resume();
  await proxy.listener.stop(60_000, 0);
  await closed;
});

/** Starts a server that responds with `name`, and returns its port. */
async function named(name: string): Promise<number> {
  const { port } = await startServer((_request, response) => response.end(name));
  return port;
}

async function output(command: string, args: string[], env?: NodeJS.ProcessEnv): Promise<string> {
  const program = new RunningProcess(command, args, env === undefined ? {} : { env });
  expect([await program.exited, program.stderr]).toEqual([0, ""]);
  return program.stdout;
}
