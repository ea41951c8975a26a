import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { parse } from "yaml";
import { freePort } from "../../support/harness/free-port.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import {
  aMeshWithIdentities,
  spiffeIdOf,
  TCP_DEFAULTS_YAML,
  TCP_LISTENER_YAML,
  waitForClose,
} from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";
import {
  echoSocket as echoBytes,
  readUntilEnd,
  readUntilText,
  startTcpService,
} from "../../support/proxy/tcp-service.ts";
import { startWebSocketServer } from "../../support/proxy/web-sockets.ts";

const ca = await testAuthority();
const ONLY_WEB = { allow: [{ callers: ["web"] }] };

async function twoCallers(port: number, more = "") {
  const mesh = await aMeshWithIdentities();
  const orders = await mesh.beside(await ca.identity("orders"), port, more);
  const web = await mesh.agent(await ca.identity("web"), TCP_LISTENER_YAML);
  const carts = await mesh.agent(await ca.identity("carts"), TCP_LISTENER_YAML);
  const [[inbound = 0]] = [await web.sees(), await carts.sees()];
  return { mesh, orders, web, carts, inbound };
}

test("Access rules allow requests by caller, method and normalised path", async () => {
  const { mesh, web, carts } = await twoCallers((await aServer(echoRequestAsJson)).port);
  await mesh.apply("Access", {
    allow: [{ callers: ["web"], methods: ["GET"], paths: ["/public/*"] }],
  });
  expect(JSON.parse((await web.ask({ path: "/admin/../%70ublic//a?b=../c" })).body).url).toBe(
    "/public/a?b=../c",
  );
  for (const path of ["/admin", "/public/../admin", "/public/%2e%2e/admin", "/public/..%2fadmin"])
    expect((await web.ask({ path })).status, path).toBe(403);
  expect((await web.ask({ method: "POST", path: "/public/a" })).body).toContain(
    `${spiffeIdOf("web")} may not send POST /public/a to default/orders: Access default/orders allows it only the methods and paths of allow[0]`,
  );
  expect((await carts.ask({ path: "/public/a" })).body).toContain(
    `${spiffeIdOf("carts")} may not send GET /public/a to default/orders: no rule of Access default/orders names it. Add "- callers: [carts]"`,
  );
});

/** Returns the rule that a refusal advises. */
const advisedRule = (refusal: string): object => parse(/Add "- (.*)" to /.exec(refusal)?.[1] ?? "");

test("the advice for a refused request opens only its method and path, and only for its caller", async () => {
  const { mesh, web, carts } = await twoCallers((await aServer(echoRequestAsJson)).port);
  const reading = { callers: ["web", "carts"], methods: ["GET"], paths: ["/a", "/b"] };
  await mesh.apply("Access", { allow: [reading] });
  const advised = advisedRule((await web.ask({ method: "DELETE", path: "/x/../a?q" })).body);
  await mesh.apply("Access", { allow: [reading, advised] });
  const deleted = [
    web.ask({ method: "DELETE", path: "/a" }),
    web.ask({ method: "DELETE", path: "/b" }),
    carts.ask({ method: "DELETE", path: "/a" }),
  ];
  expect((await Promise.all(deleted)).map(({ status }) => status)).toEqual([200, 403, 403]);
  for (const path of ["/*", "/a','/b", "/a/..%2fb"])
    expect((await web.ask({ path })).body, path).toContain("No rule can name exactly this request");
});

test("a rule allows gRPC methods by name, and the advice for a refused call opens only its method", async () => {
  const [server] = await startGrpcEchoServers("a");
  const { mesh, web } = await twoCallers(server.port);
  const client = new EchoClient(web.address, { "grpc.default_authority": "orders.weir" });
  const streamed = () =>
    client
      .bidi()
      .end("1")
      .toArray()
      .catch(({ code }) => code);
  await mesh.apply("Access", { allow: [] });
  const advised = advisedRule(await client.say());
  expect(advised).toEqual({
    callers: ["web"],
    grpc: { service: "weir.test.Echo", method: "Unary" },
  });
  await mesh.apply("Access", { allow: [advised] });
  expect([await client.say(), await streamed()]).toEqual([expect.stringMatching(/^a/), 7]);
  await mesh.apply("Access", {
    allow: [{ callers: ["web"], grpc: [{ service: "weir.test.Echo" }] }],
  });
  expect(await streamed()).toEqual(["a 1"]);
  await mesh.apply("Access", {
    allow: [{ callers: ["web"], grpc: [{ service: "weir.test.Ech" }] }],
  });
  expect(await client.say()).toMatch(/^7: /);
});

test("audit mode lets a denied caller through, but strict mode still rejects a caller without an identity", async () => {
  const { mesh, carts, inbound } = await twoCallers((await aServer(echoRequestAsJson)).port);
  await mesh.apply("Access", { ...ONLY_WEB, audit: true });
  expect((await carts.ask()).status).toBe(200);
  expect((await sendRequestTo({ port: inbound })).status).toBe(403);
});

test("a caller without an identity needs an explicit anonymous rule", async () => {
  const { mesh, inbound } = await twoCallers((await aServer(echoRequestAsJson)).port);
  const allow = [{ callers: ["*"] }, { anonymous: true, paths: ["/metrics"] }];
  await mesh.apply("Access", { mode: "permissive", allow });
  expect((await sendRequestTo({ port: inbound }, { path: "/metrics" })).status).toBe(200);
  expect((await sendRequestTo({ port: inbound })).status).toBe(403);
});

test("a change of Access rules ends only the gRPC streams that are now denied", async () => {
  const [server] = await startGrpcEchoServers("a");
  const { mesh, web } = await twoCallers(server.port);
  const client = new EchoClient(web.address, { "grpc.default_authority": "orders.weir" });
  const [forbidden, allowed] = [client.serverStream("hold"), client.bidi()];
  allowed.write("1");
  await Promise.all([once(forbidden, "data"), once(allowed, "data")]);
  const failure = once(forbidden, "error");
  await mesh.apply("Access", { allow: [{ callers: ["web"], paths: ["/weir.test.Echo/Bidi"] }] });
  expect(await client.say()).toMatch(/^7: .*may not send POST \/weir.test.Echo\/Unary/);
  expect((await failure)[0]).toMatchObject({
    code: 7,
    details: expect.stringContaining("may not send"),
  });
  allowed.end("2");
  expect(await allowed.toArray()).toEqual(["a 2"]);
}, 30_000);

test("open TCP connections are re-authorized when the rules change", async () => {
  const { mesh, web, carts } = await twoCallers(
    (await startTcpService(echoBytes)).port,
    TCP_DEFAULTS_YAML,
  );
  const [allowed, forbidden] = [web.connect(), carts.connect()];
  for (const socket of [allowed, forbidden]) {
    socket.write("1");
    await readUntilText(socket, "1");
  }
  await Promise.all([waitForClose(forbidden), mesh.apply("Access", ONLY_WEB)]);
  expect(String(await readUntilEnd(allowed.end("2")))).toBe("2");
  await expect(readUntilEnd(carts.connect().end("x"))).rejects.toThrow();
});

test("an open WebSocket is re-authorized when the rules change", async () => {
  const { mesh, carts } = await twoCallers(await startWebSocketServer("http1"));
  const socket = new WebSocket(`ws://${carts.address}/`, { headers: { host: "orders.weir" } });
  onTestFinished(() => socket.terminate());
  await once(
    socket.on("error", () => {}),
    "open",
  );
  await Promise.all([waitForClose(socket), mesh.apply("Access", ONLY_WEB)]);
});

test("without a control plane, an agent enforces its saved Access rules, or rejects all requests if it has none", async () => {
  const { port } = await aServer(echoRequestAsJson);
  const { mesh, orders, web, carts, inbound } = await twoCallers(port);
  await mesh.apply("Access", ONLY_WEB);
  await mesh.stop();
  await orders.stop();
  const again = await mesh.beside(await ca.identity("orders"), port, "", orders.stateDir);
  expect([(await web.ask()).status, (await carts.ask()).status]).toEqual([200, 403]);
  await again.stop();
  await mesh.beside(await ca.identity("orders"), port, `inbound: "127.0.0.1:${inbound}"`);
  expect((await sendRequestTo({ port: inbound })).body).toContain(
    "rules of default/orders are not known yet",
  );
  expect((await carts.ask()).status).toBeGreaterThan(500);
}, 60_000);

test("rules created before a service's first instance apply from its first request", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.apply("Access", ONLY_WEB);
  const port = await freePort();
  const identity = await ca.identity("orders");
  identity.change({ mode: "permissive" });
  await mesh.beside(
    identity,
    (await aServer(echoRequestAsJson)).port,
    `inbound: "127.0.0.1:${port}"`,
  );
  expect([403, 503]).toContain((await sendRequestTo({ port })).status);
});
