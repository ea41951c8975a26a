import { once } from "node:events";
import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { getGlobalDispatcher, request, setGlobalDispatcher, WebSocket } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { WebSocketServer } from "ws";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { startInboundTo } from "../../support/proxy/inbound.ts";
import { alwaysRespondWith, startRawEndpoint } from "../../support/proxy/raw-endpoint.ts";

/** Starts two instances of `orders` that respond with their name, and record requests in `seen`. */
async function twoServers(policy = "round_robin") {
  const { address } = await aControlPlaneServer();
  const defaults = { protocol: "http1" as const, policy };
  const seen: { host: string | undefined; url: string | undefined; body: string }[] = [];
  for (const name of ["a", "b"]) {
    const { port } = await aServer((incoming, response) => {
      let body = "";
      incoming.setEncoding("utf8").on("data", (text: string) => {
        body += text;
      });
      incoming.on("end", () => {
        seen.push({ host: incoming.headers.host, url: incoming.url, body });
        response.end(name);
      });
      incoming.on("error", () => response.destroy());
    });
    await registerEndpoint(address, name, port, { defaults });
  }
  return { address, seen };
}

test("the library's fetch and undici's request both balance across endpoints", async () => {
  const { address, seen } = await twoServers();
  const mesh = await aMesh(address);
  const answers: string[] = [];
  for (let i = 0; i < 4; i++) {
    answers.push(await (await mesh.fetch("http://orders.weir/a?b=1")).text());
    const { body } = await request("http://orders.default.weir/c", { dispatcher: mesh.dispatcher });
    answers.push(await body.text());
  }
  expect(answers.filter((name) => name === "a")).toHaveLength(4);
  expect(answers.filter((name) => name === "b")).toHaveLength(4);
  expect(seen[0]).toEqual({ host: "orders.weir", url: "/a?b=1", body: "" });
  expect(seen[1]).toMatchObject({ host: "orders.default.weir", url: "/c" });
  expect(mesh.inFlight).toBe(0);
});

test.each([
  { kind: "text", body: () => "hello", length: "5" },
  { kind: "bytes", body: () => Buffer.from("hello"), length: "5" },
  {
    kind: "a stream",
    body: () => Readable.from([Buffer.from("hel"), Buffer.from("lo")]),
    length: "",
  },
])("a request body given as $kind reaches the service [full]", async ({ body }) => {
  const { address, seen } = await twoServers();
  const mesh = await aMesh(address);
  const { dispatcher } = mesh;
  await (
    await request("http://orders.weir/", { dispatcher, method: "POST", body: body() })
  ).body.dump();
  expect(seen[0]?.body).toBe("hello");
});

test("mesh.fetch accepts a native Request with its method, headers and body [full]", async () => {
  const { address, seen } = await twoServers();
  const mesh = await aMesh(address);
  const platform = new Request("http://orders.weir/x", { method: "POST", body: "hello" });
  expect((await mesh.fetch(platform)).status).toBe(200);
  expect(seen[0]).toEqual({ host: "orders.weir", url: "/x", body: "hello" });
});

test("the native fetch works with the mesh dispatcher, both per request and as the global dispatcher [full]", async () => {
  const { address, seen } = await twoServers();
  const mesh = await aMesh(address);
  const options: object = { dispatcher: mesh.dispatcher, method: "POST", body: "hello" };
  expect(await (await fetch("http://orders.weir/a", options)).text()).toMatch(/^[ab]$/);
  const before = getGlobalDispatcher();
  onTestFinished(() => setGlobalDispatcher(before));
  setGlobalDispatcher(mesh.dispatcher);
  expect(await (await fetch("http://orders.weir/b")).text()).toMatch(/^[ab]$/);
  expect(seen.map(({ url, body }) => `${url} ${body}`)).toEqual(["/a hello", "/b "]);
  await expect(fetch("http://nobody.weir/")).rejects.toMatchObject({
    cause: { code: "NO_ENDPOINT" },
  });
});

test("requests to hosts outside the mesh are sent directly [full]", async () => {
  const { address } = await twoServers();
  const { port } = await aServer((_, response) => response.end("outside"));
  const mesh = await aMesh(address);
  expect(await (await mesh.fetch(`http://127.0.0.1:${port}/`)).text()).toBe("outside");
});

test("requests of any method are retried when an endpoint refuses the connection [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer((incoming, response) => {
    incoming.resume().on("end", () => response.end("alive"));
  });
  const dead = await aServer(() => undefined);
  dead.server.close();
  await registerEndpoint(address, "dead", dead.port, {
    defaults: { protocol: "http1", policy: "round_robin" },
  });
  await registerEndpoint(address, "alive", port);
  const mesh = await aMesh(address);
  const { dispatcher } = mesh;
  for (let i = 0; i < 6; i++) {
    const body = Readable.from([Buffer.from("once")]);
    const answer = await request("http://orders.weir/", { dispatcher, method: "POST", body });
    expect(await answer.body.text()).toBe("alive");
    const form = new FormData();
    const sent = await mesh.fetch("http://orders.weir/", { method: "POST", body: form });
    expect(await sent.text()).toBe("alive");
  }
  expect(mesh.inFlight).toBe(0);
});

test("an unknown service, an https URL and an invalid service name each fail with a typed error [full]", async () => {
  const { address } = await twoServers();
  const mesh = await aMesh(address);
  await expect(mesh.fetch("http://nobody.weir/")).rejects.toMatchObject({
    name: "MeshError",
    code: "NO_ENDPOINT",
    message: expect.stringContaining("default/nobody has no endpoints"),
  });
  await expect(mesh.fetch("https://orders.weir/")).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("http://"),
  });
  await expect(mesh.fetch("http://-bad-.weir/")).rejects.toMatchObject({
    code: "SERVICE_NOT_FOUND",
  });
});

test("a connection reset fails a POST with a typed error and its cause, without a retry [full]", async () => {
  const { address } = await aControlPlaneServer();
  let count = 0;
  const { port } = await aServer((incoming) => {
    count++;
    incoming.socket.destroy();
  });
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  await expect(
    mesh.fetch("http://orders.weir/", { method: "POST", body: "x" }),
  ).rejects.toMatchObject({ code: "ENDPOINT_FAILED", cause: expect.any(Error) });
  expect(count).toBe(1);
  expect(mesh.inFlight).toBe(0);
});

test("after a connection reset, an idempotent request is retried with a short body but not with a long body [full]", async () => {
  const { address } = await aControlPlaneServer();
  let isFirst = true;
  const { port } = await aServer(async (incoming, response) => {
    const body = Buffer.concat(await incoming.toArray());
    if (isFirst) incoming.socket.destroy();
    else response.end(body);
    isFirst = !isFirst;
  });
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  const put = (body: string) => mesh.fetch("http://orders.weir/", { method: "PUT", body });
  expect(await (await put("item")).text()).toBe("item");
  expect(isFirst).toBe(true);
  await expect(put("x".repeat(70_000))).rejects.toMatchObject({ code: "ENDPOINT_FAILED" });
  expect(isFirst).toBe(false);
});

test("a truncated response fails its body, and leaves no request in flight [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer((incoming, response) => {
    response.writeHead(200, { "content-length": 100 });
    response.write("half");
    setImmediate(() => incoming.socket.destroy());
  });
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  const answer = await mesh.fetch("http://orders.weir/");
  await expect(answer.text()).rejects.toThrow();
  const { body } = await request("http://orders.weir/", { dispatcher: mesh.dispatcher });
  await expect(body.text()).rejects.toMatchObject({ code: "ENDPOINT_FAILED" });
  expect(mesh.inFlight).toBe(0);
});

test("a request whose body stream fails rejects with the stream's own error, not an endpoint error [full]", async () => {
  const { address } = await twoServers();
  const mesh = await aMesh(address);
  async function* broken() {
    yield Buffer.from("half");
    throw new Error("the disk is gone");
  }
  const { dispatcher } = mesh;
  const sent = request("http://orders.weir/", {
    dispatcher,
    method: "POST",
    body: Readable.from(broken()),
  });
  await expect(sent).rejects.toThrow("the disk is gone");
  expect(mesh.inFlight).toBe(0);
});

test("a request's body stream is destroyed if no endpoint is available [full]", async () => {
  const { address } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  const body = new Readable({ read() {} });
  const options = { origin: "http://nobody.weir", path: "/", method: "POST" as const, body };
  const failed = Promise.withResolvers<Error>();
  mesh.dispatcher.dispatch(options, {
    onRequestStart() {},
    onResponseError: (_controller, error) => failed.resolve(error),
  });
  expect(await failed.promise).toMatchObject({ code: "NO_ENDPOINT" });
  expect(body.destroyed).toBe(true);
});

test("a request can be aborted while it waits for a response, and while it waits for a service [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer(() => undefined);
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  for (const host of ["orders.weir", "later.weir"]) {
    const abort = new AbortController();
    const answer = mesh.fetch(`http://${host}/`, { signal: abort.signal });
    const failed = expect(answer).rejects.toThrow("enough");
    if (host === "orders.weir") await waitUntil("the request is sent", () => mesh.inFlight === 1);
    abort.abort(new Error("enough"));
    await failed;
    await waitUntil("nothing is in flight", () => mesh.inFlight === 0);
  }
});

test("exceeding the service's configured timeout fails with a typed error [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer(() => undefined);
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address, { services: [{ name: "orders", timeout: "1s" }] });
  await expect(mesh.fetch("http://orders.weir/")).rejects.toMatchObject({
    code: "TIMEOUT",
    detail: { info: { reason: "UT" } },
  });
  // Here the endpoint waits for the caller's request body, so the timeout has a different reason.
  const body = new Readable({ read() {} });
  body.push("the beginning");
  const { dispatcher } = mesh;
  await expect(
    request("http://orders.weir/", { dispatcher, method: "POST", body }),
  ).rejects.toMatchObject({ code: "TIMEOUT", detail: { info: { reason: "DT" } } });
  expect(mesh.inFlight).toBe(0);
});

test.each([
  { whose: "undici's", Socket: WebSocket },
  { whose: "the platform's", Socket: globalThis.WebSocket as unknown as typeof WebSocket },
])(
  "$whose WebSocket counts as one request in flight while it is open [full]",
  async ({ Socket }) => {
    const { address } = await aControlPlaneServer();
    const { server, port } = await aServer(() => undefined);
    const sockets = new WebSocketServer({ server });
    sockets.on("connection", (socket) => {
      socket.on("message", (text) => socket.send(`echo ${text}`));
    });
    await registerEndpoint(address, "a", port);
    const mesh = await aMesh(address);
    const socket = new Socket("ws://orders.weir/", { dispatcher: mesh.dispatcher });
    await once(socket, "open");
    expect(mesh.inFlight).toBe(1);
    const answered = once(socket, "message");
    socket.send("hello");
    expect((await answered)[0]).toMatchObject({ data: "echo hello" });
    socket.close();
    await waitUntil("nothing is in flight", () => mesh.inFlight === 0);
  },
);

test("after many concurrent requests succeed, fail or abort, none stays in flight and no connection leaks [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { server, port } = await aServer((incoming, response) => {
    const kind = Number(incoming.url?.slice(1)) % 4;
    if (kind === 0) incoming.socket.destroy();
    else if (kind === 1) response.writeHead(500).end("broken");
    else if (kind === 2) response.write("half", () => incoming.socket.destroy());
    else response.end("fine");
  });
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address, { retries: { attempts: 0 } });
  const outcomes = await Promise.allSettled(
    Array.from({ length: 200 }, async (_, i) => {
      const signal = i % 8 === 7 ? AbortSignal.timeout(1) : null;
      return (await mesh.fetch(`http://orders.weir/${i}`, { signal })).text();
    }),
  );
  expect(outcomes.filter(({ status }) => status === "fulfilled").length).toBeGreaterThan(50);
  expect(outcomes.filter(({ status }) => status === "rejected").length).toBeGreaterThan(50);
  expect(mesh.inFlight).toBe(0);
  await mesh.close();
  const open = () => new Promise<number>((resolve) => server.getConnections((_, n) => resolve(n)));
  await waitUntil("every connection is closed", async () => (await open()) === 0);
});

test("open event streams do not exhaust the connection pool for other requests [full]", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer(({ url }, response) =>
    url === "/events"
      ? response.writeHead(200, { "content-type": "text/event-stream" }).write("data: 1\n\n")
      : response.end("page"),
  );
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address, { pool: { maxConnectionsPerEndpoint: 2 } });
  const open = () => mesh.fetch("http://orders.weir/events");
  const streams = [await open(), ...(await Promise.all(Array.from({ length: 8 }, open)))];
  expect(await (await mesh.fetch("http://orders.weir/")).text()).toBe("page");
  for (const { body } of streams) await body?.cancel();
});

test("requests that wait for a connection fail when connecting fails, and do not hang", async () => {
  const { address } = await aControlPlaneServer();
  await registerEndpoint(address, "a", await freePort());
  const mesh = await aMesh(address, { pool: { maxConnectionsPerEndpoint: 1 } });
  const failure = () =>
    mesh.fetch("http://orders.weir/").catch((error) => `${error} ${error.cause}`);
  for (const text of await Promise.all(Array.from({ length: 4 }, failure)))
    expect(text).toContain("ECONNREFUSED");
});

test("a request that undici rejects does not block later ones", async () => {
  const { address } = await aControlPlaneServer();
  await registerEndpoint(address, "a", (await aServer((_, response) => response.end("page"))).port);
  const { dispatcher, fetch } = await aMesh(address);
  const options = { origin: "http://orders.weir", path: "/", method: "GET", dispatcher } as const;
  await dispatcher.request(options).catch(() => undefined);
  expect(await (await fetch("http://orders.weir/")).text()).toBe("page");
});

test("a POST does not use a connection that the server may be closing, and a GET does", async () => {
  const { address } = await aControlPlaneServer();
  const endpoint = await startRawEndpoint(alwaysRespondWith("HTTP/1.1 204 No Content\r\n\r\n"));
  await registerEndpoint(address, "a", endpoint.port);
  const mesh = await aMesh(address);
  const connections: number[] = [];
  for (const method of ["POST", "GET", "POST"]) {
    if (connections.length > 0) await delay(600);
    expect((await mesh.fetch("http://orders.weir/", { method })).status).toBe(204);
    connections.push(endpoint.connectionCount);
  }
  expect(connections).toEqual([1, 1, 2]);
});

test("a POST fails if the instance's agent reports that the application broke off", async () => {
  const { address } = await aControlPlaneServer();
  const crashing = await startRawEndpoint((socket) => socket.destroy());
  await registerEndpoint(address, "a", await startInboundTo(crashing.port));
  const mesh = await aMesh(address);
  await expect(mesh.fetch("http://orders.weir/", { method: "POST" })).rejects.toThrow(
    "may have been carried out",
  );
  expect(crashing.connectionCount).toBe(1);
});
