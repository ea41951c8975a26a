import { once } from "node:events";
import { connect as connectHttp2, createSecureServer, type IncomingHttpHeaders } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { createServer } from "node:net";
import type { TLSSocket } from "node:tls";
import { status } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { TlsDialer } from "../../../src/identity/tls/endpoint-tls.ts";
import { createHandshakeProber } from "../../../src/identity/tls/handshake-prober.ts";
import type { ResourceKey } from "../../../src/shared/core/resource.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { certified, portOf } from "../../support/identity/outside-server.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import {
  aMeshWithIdentities,
  TCP_LISTENER_YAML,
  waitForClose,
} from "../../support/mesh/joined-mesh.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";

const CHANGE = { changedBy: "test", requestId: "", isValidateOnly: false, etag: "" };
const KEY = "ExternalService/default/orders" as ResourceKey;

/** Declares `orders` as an API with TLS, which records its requests and ends gRPC calls with NOT_FOUND. */
async function anApi(scheme = "https") {
  const { ca, pair } = certified("DNS:localhost");
  const seen: IncomingHttpHeaders[] = [];
  const server = createSecureServer(
    { ...pair, allowHTTP1: true },
    ({ headers, url, socket }, response) => {
      seen.push({ ...headers, url, name: String((socket as TLSSocket).servername) });
      if (headers["content-type"] === "application/grpc") response.setHeader("grpc-status", "5");
      response.end();
    },
  );
  const host = `localhost:${await portOf(server)}`;
  const mesh = await aMeshWithIdentities();
  await mesh.apply("ExternalService", { endpoints: [`${scheme}://${host}`], ca });
  return { mesh, seen, host, ca };
}

test.each([
  ["https", "host"],
  ["grpcs", ":authority"],
])(
  "a %s endpoint gets TLS, its own name, and only the application's forwarding headers",
  async (scheme, field) => {
    const { mesh, seen, host } = await anApi(scheme);
    const agent = await mesh.agent(await (await testAuthority()).identity("web"));
    const own = { "x-forwarded-for": "192.0.2.1" };
    await agent.ask({ headers: own });
    const session = connectHttp2(`http://${agent.address}`);
    onTestFinished(() => session.destroy());
    await session.request({ ":authority": "orders.weir", ...own }).toArray();
    await (await aMesh(mesh.address)).fetch("http://orders.weir/", { headers: own });
    expect(seen).toMatchObject(Array(3).fill({ [field]: host, name: "localhost", ...own }));
    expect(seen.flatMap(Object.keys).filter((name) => /^x-|load/.test(name))).toEqual(
      Array(3).fill("x-forwarded-for"),
    );
    expect(seen.map((one) => one[":scheme"])).not.toContain("http");
  },
);

test("callers resume the TLS session, but not with other trusted CAs or for another name", async () => {
  const { ca, pair } = certified("DNS:localhost");
  const resumed: boolean[] = [];
  const server = createHttpsServer(pair, ({ socket }, response) => {
    resumed.push((socket as TLSSocket).isSessionReused());
    response.setHeader("connection", "close").end();
  });
  const endpoints = [`https://localhost:${await portOf(server)}`];
  const mesh = await aMeshWithIdentities();
  await mesh.apply("ExternalService", { endpoints, ca });
  const [agent, library] = [await mesh.agent(undefined), await aMesh(mesh.address)];
  for (let i = 0; i < 2; i++) {
    await agent.ask();
    await (await library.fetch("http://orders.weir/")).text();
  }
  expect(resumed).toEqual([false, false, true, true]);
  await mesh.apply("ExternalService", { endpoints, ca: certified("DNS:localhost").ca });
  expect((await agent.ask()).status).toBe(502);
  await mesh.apply("ExternalService", { endpoints, ca });
  await mesh.apply("BackendTls", { serverName: "other.example" });
  expect((await agent.ask()).status).toBe(502);
  expect(resumed).toHaveLength(4);
});

test("a backup serves while the primary's certificate is wrong, and a Route's host takes precedence", async () => {
  const { mesh, seen, host, ca } = await anApi();
  const agent = await mesh.agent(undefined);
  const endpoints = [
    `https://${host.replace("localhost", "127.0.0.1")}`,
    { url: `https://${host}`, priority: 1 },
  ];
  await mesh.apply("ExternalService", { endpoints, ca });
  await mesh.apply("Route", { rules: [{ name: "all", rewrite: { host: "shop.example" } }] });
  expect((await agent.ask()).status).toBe(200);
  expect(seen).toMatchObject([{ host: "shop.example", name: "localhost" }]);
});

test("the calling agent enforces the access rules, also behind another service's Route", async () => {
  const { mesh, seen } = await anApi();
  const authority = await testAuthority();
  await mesh.apply("Route", { rules: [{ backends: [{ service: "orders" }] }] }, { name: "alias" });
  const web = await mesh.agent(await authority.identity("web"));
  const other = await mesh.agent(await authority.identity("other"));
  const unjoined = await mesh.agent(
    undefined,
    "instances: [{ service: web, port: 1, probe: { none: true } }]",
  );
  const allow = [{ callers: ["web"], paths: ["/v1/*"] }];
  await mesh.apply("Access", { allow });
  expect((await web.ask({ path: "/admin/../v1/a" })).status).toBe(200);
  expect((await unjoined.ask({ path: "/v1/b" })).status).toBe(200);
  expect((await web.ask({ path: "/v1/../admin" })).status).toBe(403);
  expect(await other.ask({ path: "/v1/a", headers: { host: "alias.weir" } })).toMatchObject({
    status: 403,
    body: expect.stringContaining("callers: [other]"),
  });
  await mesh.apply("Access", { allow, audit: true, mode: "strict" });
  expect((await unjoined.ask({ path: "/v1/b" })).status).toBe(403);
  expect((await other.ask({ path: "/audited" })).status).toBe(200);
  expect(seen.map(({ url }) => url)).toEqual(["/v1/a", "/v1/b", "/audited"]);
});

test("the library's gRPC channels use the endpoint's name and obey the access rules, and pick refuses TLS", async () => {
  const { mesh, seen, host } = await anApi("grpcs");
  const library = await aMesh(mesh.address);
  const client = new EchoClient("weir:orders");
  expect(await client.say()).toMatch(`${status.NOT_FOUND}:`);
  expect(seen).toMatchObject([{ ":authority": host, ":scheme": "https" }]);
  await expect(library.pick("orders", { timeoutMs: 1 })).rejects.toThrow("need TLS");
  await mesh.apply("Access", { allow: [] });
  await waitUntil(() =>
    expect(client.say()).resolves.toMatch(`${status.PERMISSION_DENIED}: the caller`),
  );
  expect((await library.fetch("http://orders.weir/")).status).toBe(403);
});

test("strict mode keeps a TCP endpoint, and a withdrawn permission closes its connections", async () => {
  const mesh = await aMeshWithIdentities();
  const port = await portOf(createServer((socket) => socket.on("error", () => {}).write("hello")));
  await mesh.apply("ExternalService", { endpoints: [`tcp://127.0.0.1:${port}`] });
  const agent = await mesh.agent(await (await testAuthority()).identity("web"), TCP_LISTENER_YAML);
  await mesh.apply("Access", { mode: "strict", allow: [{ callers: ["web"] }] });
  const socket = agent.connect();
  expect(String(await once(socket, "data"))).toBe("hello");
  const closed = waitForClose(socket);
  await mesh.apply("Access", { allow: [] });
  await closed;
  await expect((await aMesh(mesh.address)).pick("orders")).rejects.toMatchObject({
    code: "PERMISSION_DENIED",
  });
});

test("requests never go to a TCP endpoint, and raw connections never to an API", async () => {
  const mesh = await aMeshWithIdentities();
  let connections = 0;
  const port = await portOf(createServer((socket) => socket.end(String(++connections))));
  const agent = await mesh.agent(undefined, TCP_LISTENER_YAML);
  await mesh.apply("ExternalService", { endpoints: [`tcp://127.0.0.1:${port}`] });
  expect((await agent.ask()).body).toContain("takes only TCP connections");
  const pick = await (await aMesh(mesh.address)).pick("orders");
  pick.end("cancelled");
  expect(pick.port).toBe(port);
  await mesh.apply("ExternalService", { endpoints: [`http://127.0.0.1:${port}`] });
  await waitForClose(agent.connect().end().resume());
  expect(connections).toBe(0);
});

test("a probe of a TLS endpoint passes only after a verified handshake", async () => {
  const { ca, pair } = certified();
  const port = await portOf(createSecureServer({ ...pair, allowHTTP1: true }));
  const target = {
    address: { kind: "ip", value: "127.0.0.1" },
    port,
    protocol: "http1",
    key: "",
  } as const;
  const probe = (serverName: string) =>
    createHandshakeProber(new TlsDialer())(
      { ...target, tls: { kind: "backend", ca, serverName } },
      60_000,
      new AbortController().signal,
    );
  expect([await probe("api.example.com."), await probe("other")]).toMatchObject([
    { ok: true },
    { ok: false },
  ]);
});

test("an agent that restarts without a control plane still knows the endpoints", async () => {
  const { mesh } = await anApi();
  const first = await mesh.agent(undefined);
  expect((await first.ask()).status).toBe(200);
  await first.stop();
  await mesh.stop();
  expect((await (await mesh.agent(undefined, "", first.stateDir)).ask()).status).toBe(200);
});

test("a name belongs either to registered instances or to an ExternalService", async () => {
  const { mesh } = await anApi();
  const { replica, resources } = mesh.plane;
  const agent = await mesh.agent(undefined);
  expect((await agent.ask()).status).toBe(200);
  expect(() => replica.register(aRegisterInput())).toThrow("is an ExternalService");
  await resources.delete(KEY, CHANGE);
  await waitUntil(async () => expect((await agent.ask()).status).toBe(503));
  await agent.stop();
  replica.register(aRegisterInput());
  const spec = JSON.stringify({ endpoints: ["https://localhost"] });
  const resource = {
    kind: "ExternalService",
    namespace: "default",
    name: "orders",
    spec,
    etag: "",
    source: "",
  };
  await expect(resources.apply([resource], CHANGE)).rejects.toThrow("instances are registered");
  await expect(resources.apply([{ ...resource, name: "orders--eu" }], CHANGE)).rejects.toThrow(
    "another region",
  );
  expect(resources.store.history.get(KEY)).toBeUndefined();
});
