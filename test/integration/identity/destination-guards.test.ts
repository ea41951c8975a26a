import { once } from "node:events";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { encodeView, type RequestView } from "../../../src/routing/core/request-view.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aKeyServer, aSigningKey, bearerHeader } from "../../support/identity/token-issuer.ts";
import {
  aMeshWithIdentities,
  closeAfterTest,
  TCP_DEFAULTS_YAML,
  TCP_LISTENER_YAML,
} from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { sendRoutedHttp1, sendRoutedHttp2 } from "../../support/mesh/routed-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { startWebSocketServer } from "../../support/proxy/web-sockets.ts";

const ca = await testAuthority();
const key = await aSigningKey("one");
const TOKEN = bearerHeader(await key.sign());

type Headers = Record<string, string>;

interface Arrival {
  readonly url: string | undefined;
  readonly headers: Record<string, unknown>;
  readonly address: string | undefined;
}

/** Starts an application that records its requests. */
async function anApp(protocol = "http1") {
  const arrivals: Arrival[] = [];
  const serve = (
    { url, headers, socket }: Omit<Arrival, "address"> & { socket: { remoteAddress?: string } },
    response: { end(): unknown },
  ): void => {
    arrivals.push({ url, headers, address: socket.remoteAddress });
    response.end();
  };
  const port =
    protocol === "http1"
      ? (await aServer(serve as never)).port
      : (await startHttp2Server(serve as never)).port;
  return { port, arrivals, last: () => arrivals.at(-1) };
}

/** Starts `orders` behind its agent, and the agent of the caller `web`, which also has a TCP listener. */
async function aGuardedPair(port: number, more = "") {
  const mesh = await aMeshWithIdentities();
  const [ofOrders, ofWeb] = [await ca.identity("orders"), await ca.identity("web")];
  await mesh.beside(ofOrders, port, more);
  const web = await mesh.agent(ofWeb, TCP_LISTENER_YAML);
  const [inbound = 0] = await web.sees();
  const { jwt, stop } = await aKeyServer([key.jwk]);
  onTestFinished(stop);
  const statusAt =
    (address: string, host = "orders.weir") =>
    async (path: string, headers?: Headers, send = sendRoutedHttp1) =>
      (await send(address, path, { host, ...(headers && { headers }) })).status;
  return {
    mesh,
    web,
    inbound,
    ofOrders,
    jwt: { ...jwt, claimHeaders: { "x-user": "sub" } },
    viaAgent: statusAt(web.address),
    viaTcp: statusAt(web.tcpAddresses[0] ?? ""),
    /** Sends a request with the caller's certificate, without its agent. */
    async direct(path: string, headers: Headers = {}): Promise<number> {
      const options = {
        ...ofWeb.svids()[0],
        ALPNProtocols: ["http/1.1"],
        rejectUnauthorized: false,
      };
      const socket = closeAfterTest(connectTls(inbound, "127.0.0.1", options));
      const all = { host: "orders.weir", connection: "close", ...headers };
      const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`GET ${path} HTTP/1.1\r\n${lines.join("")}\r\n`);
      return Number((await text(socket)).split(" ")[1]);
    },
    /** Starts a gateway that sends every request to `orders`. @param rule further fields of its rule */
    async gateway(rule: object = {}) {
      const settings = { route: "edge", controlPlane: [mesh.address], stateDir: scratchFolder() };
      const ports = { admin: "127.0.0.1:0", http: "127.0.0.1:0", trustForwardedFor: ["127.0.0.1"] };
      const fileText = JSON.stringify({ ...settings, ...ports, namespace: "default" });
      const config = gatewayConfigFrom({ flags: {}, env: {}, fileText });
      await mesh.store(
        "Route",
        { rules: [{ backends: [{ service: "orders" }], ...rule }] },
        "edge",
      );
      const running = await runGateway(config, "test", { identity: await ca.identity("edge") });
      onTestFinished(() => running.stop());
      await waitUntil("the gateway is ready", () => running.whyNotReady().length === 0);
      return statusAt(new URL(running.publicUrls[0] ?? "").host, "shop.example");
    },
  };
}

function forged(view: Partial<RequestView>): Headers {
  const plain = { host: "orders.weir", path: undefined, headers: [], client: "", delegated: [] };
  return { "x-weir-view": encodeView({ ...plain, ...view }) };
}

const at = (prefix: string) => [{ path: { prefix } }];

test.each(["http1", "http2"])(
  "a guard holds on every way to an application that speaks %s",
  async (protocol) => {
    const app = await anApp(protocol);
    const pair = await aGuardedPair(app.port, `defaults: { protocol: ${protocol} }`);
    const { mesh, jwt, viaAgent, viaTcp, direct, inbound, ofOrders } = pair;
    await mesh.apply("Route", { guards: [{ matches: at("/admin"), jwt }] });
    ofOrders.change({ mode: "permissive" });
    const ways = [
      viaAgent,
      viaTcp,
      direct,
      (path: string, headers?: Headers) => viaAgent(path, headers, sendRoutedHttp2),
      (path: string, headers?: Headers) => viaTcp(path, headers, sendRoutedHttp2),
      async (path: string, headers: Headers = {}) =>
        (await sendRequestTo({ port: inbound }, { path, headers })).status,
    ];
    const lies = { "x-user": "root", x_user: "root", ...forged({ path: "/open" }) };
    for (const [i, send] of ways.entries()) {
      for (const path of ["/admin", "/open/../admin", "/ADMIN"])
        expect(await send(path, lies), `way ${i} to ${path}`).toBe(401);
      expect(app.arrivals).toEqual([]);
      expect([await send("/open", lies), await send("/x/../admin", { ...lies, ...TOKEN })]).toEqual(
        [200, 200],
      );
      const seen = app.arrivals
        .splice(0)
        .map(({ url, headers }) => [url, Object.entries(headers).filter(([name]) => name in lies)]);
      expect(seen, `way ${i}`).toEqual([
        ["/open", []],
        ["/admin", [["x-user", "ann"]]],
      ]);
    }
  },
);

test("a gRPC call and a WebSocket need the token through a TCP listener too", async () => {
  const [server] = await startGrpcEchoServers("a");
  const grpc = await aGuardedPair(server.port, "defaults: { protocol: grpc }");
  await grpc.mesh.apply("Route", { guards: [{ jwt: grpc.jwt }] });
  for (const address of [grpc.web.address, grpc.web.tcpAddresses[0] ?? ""]) {
    const client = new EchoClient(address, { "grpc.default_authority": "orders.weir" });
    expect(await client.say()).toMatch(/^16: /);
    expect(await client.say("hello", { headers: TOKEN })).toMatch(/^a/);
  }
  const { mesh, web, jwt } = await aGuardedPair(await startWebSocketServer("http1"));
  await mesh.apply("Route", { guards: [{ jwt }] });
  for (const address of [web.address, web.tcpAddresses[0]]) {
    const open = async (headers: Headers): Promise<void> => {
      const socket = new WebSocket(`ws://${address}/`, {
        headers: { host: "orders.weir", ...headers },
      });
      await once(socket, "open");
      socket.terminate();
    };
    await expect(open({})).rejects.toThrow("401");
    await open(TOKEN);
  }
});

test("an exception survives the Route's rewrite, and a forged view gains only what the Route offers", async () => {
  const app = await anApp();
  const { mesh, jwt, viaAgent, viaTcp, direct } = await aGuardedPair(app.port);
  const requestHeaders = { set: { "x-user": "guest" }, add: { "x-via": "docs" } };
  await mesh.apply("Route", {
    guards: [{ except: [...at("/docs"), ...at("/stats")], jwt }],
    rules: [
      { matches: at("/docs"), rewrite: { prefix: "/files/docs", host: "files" }, requestHeaders },
      { matches: at("/stats"), rewrite: { prefix: "/admin" }, backends: [{ port: "metrics" }] },
    ],
  });
  const asRouted = { url: "/files/docs/a", headers: { "x-user": "guest", "x-via": "docs" } };
  expect([await viaAgent("/docs/a"), await viaAgent("/docs/a", {}, sendRoutedHttp2)]).toEqual([
    200, 200,
  ]);
  const sent = { host: "files", "x-via": "docs", "x-user": "root", ...forged({ path: "/docs/a" }) };
  expect(await direct("/files/docs/a", sent)).toBe(200);
  expect(app.arrivals.splice(0)).toMatchObject([asRouted, asRouted, asRouted]);
  const refused = [
    await viaTcp("/files/docs/a"),
    await direct("/files/secret", sent),
    await direct("/files/docs/a", { ...sent, host: "other" }),
    await direct("/files/docs/a", { ...sent, "x-via": "other" }),
    await direct("/files/docs/a", { ...sent, connection: "close, x-via" }),
    await direct("/files/docs/a", { ...sent, "x-weir-view": "{" }),
    await direct("/admin", forged({ path: "/stats" })),
  ];
  expect([refused, app.arrivals]).toEqual([refused.map(() => 401), []]);
});

test("a token that a rule or a gateway removes or replaces still counts", async () => {
  const app = await anApp();
  const { mesh, jwt, viaAgent, direct, gateway } = await aGuardedPair(app.port);
  const set = { authorization: "Basic b3du" };
  await mesh.apply("Route", {
    guards: [{ jwt }],
    rules: [
      { matches: at("/removed"), requestHeaders: { remove: ["authorization"] } },
      { matches: at("/replaced"), requestHeaders: { set } },
    ],
  });
  const viaGateway = await gateway({
    requestHeaders: { remove: ["authorization"] },
    rewrite: { host: "inner" },
  });
  const statuses = [
    await viaAgent("/removed", TOKEN),
    await viaAgent("/replaced", TOKEN),
    await viaGateway("/", TOKEN),
  ];
  expect(statuses).toEqual([200, 200, 200]);
  expect(app.arrivals.map(({ headers }) => [headers["authorization"], headers["x-user"]])).toEqual([
    [undefined, "ann"],
    [set.authorization, "ann"],
    [undefined, "ann"],
  ]);
  const view = forged({ path: "/", headers: Object.entries(TOKEN) });
  expect(await direct("/", { ...view, authorization: "Bearer unsigned" })).toBe(401);
});

test("guarded rules hold at the instance, and a preflight does not reach it unchecked", async () => {
  const app = await anApp();
  const { mesh, web, jwt, viaTcp } = await aGuardedPair(app.port);
  const cors = { allowOrigins: ["*"], allowMethods: ["PUT"] };
  await mesh.apply("Route", {
    rules: [
      { matches: at("/closed"), response: { status: 404 } },
      { matches: at("/api"), jwt, cors },
      { matches: [{ path: { prefix: "/api" }, method: "PUT" }], cors },
      { matches: [{ path: { prefix: "/api/own" }, caller: "web" }] },
      { matches: [{ path: { prefix: "/api/other" }, caller: "carts" }] },
    ],
  });
  const paths = ["/closed", "/api", "/API", "/api/other", "/api/own"];
  expect(await Promise.all(paths.map((path) => viaTcp(path)))).toEqual([404, 401, 400, 401, 200]);
  const headers = { origin: "https://a.example", "access-control-request-method": "PUT" };
  const preflight = { method: "OPTIONS", path: "/api", headers };
  const port = Number(web.tcpAddresses[0]?.split(":")[1]);
  expect([
    (await web.ask(preflight)).status,
    (await sendRequestTo({ port }, preflight)).status,
  ]).toEqual([204, 401]);
  expect(app.arrivals.map(({ url }) => url)).toEqual(["/api/own"]);
});

test("only a proxy with an identity can state the client's address, or that a request comes from a gateway", async () => {
  const app = await anApp();
  const { mesh, viaAgent, viaTcp, direct, gateway, inbound, ofOrders } = await aGuardedPair(
    app.port,
  );
  await mesh.apply("Route", {
    guards: [{ matches: at("/office"), networks: { allow: ["192.0.2.0/24"] } }],
  });
  ofOrders.change({ mode: "permissive" });
  const viaGateway = await gateway();
  const office = { "x-forwarded-for": "192.0.2.1" };
  const lies = {
    "x-real-ip": "192.0.2.1",
    "x-weir-public": "1",
    ...forged({ client: "192.0.2.1" }),
  };
  const anonymous = async (path: string, headers: Headers) =>
    (await sendRequestTo({ port: inbound }, { path, headers })).status;
  expect([await viaGateway("/office", office), await viaGateway("/office")]).toEqual([200, 403]);
  expect(app.last()).toMatchObject({ address: "127.0.0.1", headers: { "x-weir-public": "1" } });
  // A proxy that sends no view is believed by its forwarding headers.
  expect(await direct("/office", office)).toBe(200);
  expect(await direct("/office", { "x-forwarded-for": "192.0.2.1, 198.51.100.1" })).toBe(403);
  expect(await direct("/office", { "x-real-ip": "192.0.2.1", "x-weir-public": "1" })).toBe(200);
  await viaAgent("/");
  const ofCallers = app.last()?.address;
  const overHttp2 = (path: string, headers: Headers) => viaAgent(path, headers, sendRoutedHttp2);
  for (const send of [viaAgent, overHttp2, viaTcp, anonymous]) {
    // By default, an agent takes a local application for a trusted proxy, and believes its X-Forwarded-For.
    const sent = send === viaTcp || send === anonymous ? { ...lies, ...office } : lies;
    expect([await send("/office", sent), await send("/", sent)]).toEqual([403, 200]);
    expect([app.last()?.address, app.last()?.headers["x-weir-public"]]).toEqual([
      ofCallers,
      undefined,
    ]);
  }
});

test("an authentication service is asked once, and always by some agent", async () => {
  const app = await anApp();
  const { mesh, web, viaAgent, viaTcp, direct } = await aGuardedPair(app.port);
  const asked: unknown[] = [];
  const auth = await aServer(({ headers }, response) => {
    asked.push(headers["x-forwarded-uri"]);
    const granted = { "x-user": "ann", "set-cookie": "session=new" };
    response.writeHead(headers.cookie === "session=old" ? 200 : 401, granted).end();
  });
  await mesh.agent(
    await ca.identity("auth"),
    `instances: [{ service: auth, port: ${auth.port}, probe: { none: true } }]`,
  );
  expect(await direct("/", forged({ delegated: ["externalAuth of the guard login"] }))).toBe(503);
  await mesh.apply("Route", {
    guards: [
      { name: "login", externalAuth: { service: "auth", allowedResponseHeaders: ["x-user"] } },
    ],
    rules: [
      { matches: at("/v1"), rewrite: { prefix: "/" }, requestHeaders: { remove: ["cookie"] } },
    ],
  });
  await waitUntil("the service is known", async () => (await viaTcp("/")) === 401);
  asked.length = 0;
  const { status, headers } = await web.ask({ path: "/v1/a", headers: { cookie: "session=old" } });
  expect([status, headers["set-cookie"], headers["cache-control"]]).toEqual([
    200,
    ["session=new"],
    "private",
  ]);
  expect([await viaAgent("/b"), await direct("/c", forged({ path: "/open" })), asked]).toEqual([
    401,
    401,
    ["/v1/a", "/b", "/c"],
  ]);
  expect(app.arrivals).toMatchObject([{ url: "/a", headers: { "x-user": "ann" } }]);

  const unguarded = await anApp();
  await mesh.beside(await ca.identity("orders"), unguarded.port, TCP_DEFAULTS_YAML);
  await web.sees(2);
  for (let i = 0; i < 8; i++) expect(await viaAgent("/")).toBe(401);
  await waitUntil("the TCP port has served", async () => {
    await viaAgent("/", { cookie: "session=old" });
    return unguarded.arrivals.length > 0;
  });
  expect(unguarded.last()?.headers).not.toHaveProperty("x-weir-view");
});

test("a mirrored copy passes the guards as its original does", async () => {
  const [app, shadow] = [await anApp(), await anApp()];
  const { mesh, web, jwt, viaAgent } = await aGuardedPair(app.port, "metadata: { role: live }");
  await mesh.beside(await ca.identity("orders"), shadow.port, "metadata: { role: shadow }");
  await web.sees(2);
  const split = {
    backends: [{ subset: { role: "live" } }],
    mirror: { subset: { role: "shadow" } },
  };
  await mesh.apply("Route", {
    guards: [{ except: at("/docs"), jwt }],
    rules: [{ matches: at("/docs"), rewrite: { prefix: "/files" }, ...split }],
  });
  expect(await viaAgent("/docs/a")).toBe(200);
  await waitUntil("the copy has arrived", () => shadow.last()?.url === "/files/a");
  expect(shadow.last()?.headers).not.toHaveProperty("x-weir-view");
});

test("a long query reaches a guarded instance", async () => {
  const app = await anApp();
  const { mesh, jwt, viaAgent } = await aGuardedPair(app.port);
  await mesh.apply("Route", {
    guards: [{ except: at("/docs"), jwt }],
    rules: [{ matches: at("/docs"), rewrite: { prefix: "/files" } }],
  });
  // JSON would double each quote, and Node's server accepts no head above 16 KiB.
  const query = `?q=${'"'.repeat(12_000)}`;
  expect([await viaAgent(`/docs${query}`), app.last()?.url]).toEqual([200, `/files${query}`]);
});

test("only a proxy can show an authentication service a header that the application does not get", async () => {
  const app = await anApp();
  const { mesh, viaTcp, gateway } = await aGuardedPair(app.port);
  const auth = await aServer(({ headers }, response) => {
    const isAllowed = headers["x-tenant"] === "own" && headers.cookie === "session=1";
    response.writeHead(isAllowed ? 200 : 401).end();
  });
  await mesh.agent(
    await ca.identity("auth"),
    `instances: [{ service: auth, port: ${auth.port}, probe: { none: true } }]`,
  );
  await mesh.apply("Route", {
    guards: [{ externalAuth: { service: "auth", allowedHeaders: ["x-tenant"] } }],
  });
  const [tenant, cookie] = [{ "x-tenant": "own" }, { cookie: "session=1" }];
  const claiming = (headers: Headers) => forged({ headers: Object.entries(headers) });
  await waitUntil("the service is known", async () => (await viaTcp("/")) === 401);
  const viaGateway = await gateway({ requestHeaders: { remove: ["x-tenant"] } });
  expect([
    await viaTcp("/", { ...cookie, ...claiming(tenant) }),
    await viaTcp("/", { ...tenant, ...claiming(cookie) }),
    await viaGateway("/", { ...tenant, ...cookie }),
  ]).toEqual([401, 200, 200]);
});
