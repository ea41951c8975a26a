import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { get } from "node:https";
import { expect, test, vi } from "vitest";
import { openJoinedIdentity } from "../../../src/identity/joined-identity.ts";
import { identityInCertificate } from "../../../src/identity/tls/peer-identity.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import {
  aSigningKey,
  bearerHeader,
  JWT_AUDIENCE,
  JWT_ISSUER,
} from "../../support/identity/token-issuer.ts";
import { spiffeIdOf } from "../../support/mesh/joined-mesh.ts";
import { aMesh, aServer } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";

// Mocked so that the tests control when a certificate is renewed.
vi.mock("../../../src/identity/joined-identity.ts", () => ({ openJoinedIdentity: vi.fn() }));

async function joinedLibraries() {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const cluster = await startSecureCluster();
  const joined = async (name: string) => {
    const identity = await cluster.member("service", `default/${name}`);
    vi.mocked(openJoinedIdentity).mockResolvedValueOnce({ identity, stop: () => {} } as never);
    return [await aMesh(cluster.address, { name }), identity] as const;
  };
  const [[web, ofWeb], [orders, ofOrders]] = [await joined("web"), await joined("orders")];
  return { cluster, web, orders, identities: [ofWeb, ofOrders] as const };
}

async function applyRoute(
  cluster: Awaited<ReturnType<typeof startSecureCluster>>,
  spec: string,
): Promise<void> {
  const name = { kind: "Route", namespace: "default", name: "orders" };
  const resources = [{ name, spec, etag: "", revision: 0n, changedAt: undefined, changedBy: "" }];
  await cluster
    .api()
    .resources.applyResources({ resources, validateOnly: false, requestId: "", sources: [] });
}

test("a program that uses the library serves and sends requests with its own identity", async () => {
  const { cluster, web, orders } = await joinedLibraries();
  const { port } = await aServer(echoRequestAsJson);
  const registration = await orders.register({ service: "orders", port });
  const response = await web.fetch("http://orders.weir/", { headers: { "x-weir-caller": "x" } });
  expect(await response.json()).toMatchObject({ headers: { "x-weir-caller": spiffeIdOf("web") } });
  const inbound = registration.local.instance.ports[0]?.port ?? 0;
  expect((await sendRequestTo({ port: inbound })).status).toBe(403);
  await waitUntil("the caller is reported", async () => {
    const [seen] = (
      await cluster.api().admin.listCallers({ namespace: "default", service: "orders" })
    ).services;
    return seen?.callers.some(({ id }) => id === spiffeIdOf("web"));
  });
  await registration.close();
  await expect(sendRequestTo({ port: inbound })).rejects.toThrow("ECONNREFUSED");
  await expect(web.register({ service: "orders", port })).rejects.toThrow("no certificate for");
}, 60_000);

test("the library's inbound port applies guards, and its calls explain a rewrite but pass on no gateway's mark", async () => {
  const { cluster, web, orders, identities } = await joinedLibraries();
  const key = await aSigningKey("one");
  const keys = await aServer((_, response) => response.end(JSON.stringify({ keys: [key.jwk] })));
  const { port } = await aServer(echoRequestAsJson);
  await orders.register({
    service: "orders",
    id: "keys",
    port: keys.port,
    metadata: { a: "keys" },
  });
  const { local } = await orders.register({ service: "orders", port, metadata: { a: "app" } });
  const under = (prefix: string) => [{ path: { prefix } }];
  const jwt = { issuer: JWT_ISSUER, audiences: [JWT_AUDIENCE], jwksUri: "http://orders.weir/keys" };
  const spec = JSON.stringify({
    guards: [{ except: [...under("/docs"), ...under("/keys")], jwt }],
    rules: [
      {
        matches: under("/docs"),
        rewrite: { prefix: "/files" },
        backends: [{ subset: { a: "app" } }],
      },
      { matches: under("/keys"), backends: [{ subset: { a: "keys" } }] },
    ],
  });
  await applyRoute(cluster, spec);
  const direct = async (headers: Record<string, string> = {}): Promise<number | undefined> => {
    const options = {
      ...identities[0].svids()[0],
      rejectUnauthorized: false,
      agent: false,
      headers,
    };
    const url = `https://127.0.0.1:${local.instance.ports[0]?.port}/files/a`;
    const [response] = await once(get(url, options), "response");
    return response.resume().statusCode;
  };
  await waitUntil("the guard applies", async () => (await direct()) === 401);
  expect(await direct(bearerHeader(await key.sign()))).toBe(200);
  const { headers } = await waitUntil("the caller has the Route", async () => {
    const marked = { headers: { "x-weir-public": "1" } };
    const text = await (await web.fetch("http://orders.weir/docs/a", marked)).text();
    return text.includes('"url":"/files/a"') && JSON.parse(text);
  });
  expect(Object.keys(headers).filter((one) => one.includes("weir"))).toEqual(["x-weir-caller"]);
}, 60_000);

test("a gRPC channel's exempt call passes the instance's guard after a rewrite", async () => {
  const { cluster, orders } = await joinedLibraries();
  const [{ port }] = await startGrpcEchoServers("ok");
  await orders.register({ service: "orders", port, defaults: { protocol: "grpc" } });
  const matches = [{ path: { prefix: "/weir.test.Echo" } }];
  const guards = [{ except: matches, networks: { allow: ["192.0.2.0/24"] } }];
  const rules = [{ matches, rewrite: { prefix: "/weir.test.Missing" } }];
  await applyRoute(cluster, JSON.stringify({ guards, rules }));
  const client = new EchoClient("weir://web/orders");
  const answer = await waitUntil("the call is rewritten", async () => {
    const text = await client.say();
    return text !== "ok" && text;
  });
  // UNIMPLEMENTED comes from the application, whereas the guard would return PERMISSION_DENIED.
  expect(answer).toMatch(/^12: /);
}, 60_000);

test.each(["grpc", "http1"] as const)(
  "%s calls succeed in strict mode, even while both sides renew their certificates",
  async (protocol) => {
    const { web, orders, identities } = await joinedLibraries();
    const [server] = await startGrpcEchoServers("ok");
    const http = await aServer((request, response) =>
      request.resume().on("end", () => response.end("ok")),
    );
    const { port } = protocol === "grpc" ? server : http;
    await orders.register({ service: "orders", port, defaults: { protocol } });
    const client = new EchoClient("weir://web/orders");
    const post = async () =>
      (await web.fetch("http://orders.weir/", { method: "POST", body: "x" })).text();
    const send = protocol === "grpc" ? () => client.say() : post;
    const outcomes = new Set([await send()]);
    for (const identity of identities) {
      let isRenewed = false;
      const renewed = identity.renew().finally(() => (isRenewed = true));
      for (let after = 0; after < 10; after += Number(isRenewed))
        for (const outcome of await Promise.all([send(), send(), send()])) outcomes.add(outcome);
      await renewed;
    }
    expect([...outcomes]).toEqual(["ok"]);
  },
  60_000,
);

test("a gRPC channel sends no further call to an instance once it knows of its revocation", async () => {
  const { orders, identities } = await joinedLibraries();
  const [ofWeb, ofOrders] = identities;
  const [{ port }] = await startGrpcEchoServers("ok");
  await orders.register({ service: "orders", port, defaults: { protocol: "grpc" } });
  const client = new EchoClient("weir://web/orders");
  expect(await client.say()).toBe("ok");
  const { holder = "" } =
    identityInCertificate(new X509Certificate(ofOrders.svids()[0].cert)) ?? {};
  const trust = ofWeb.trust();
  ofWeb.learn({ ...trust, version: trust.version + 1, revoked: [holder] }, []);
  expect(await client.say().catch(String)).not.toBe("ok");
}, 60_000);
