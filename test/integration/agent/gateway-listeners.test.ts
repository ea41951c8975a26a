import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aMeshWithIdentities, closeAfterTest } from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { anInstance } from "../../support/registry/builders.ts";

async function aGateway(controlPlane: string, settings: object) {
  const own = { controlPlane: [controlPlane], admin: "127.0.0.1:0", stateDir: scratchFolder() };
  const fileText = JSON.stringify({ ...own, ...settings });
  const gateway = await runGateway(gatewayConfigFrom({ flags: {}, env: {}, fileText }), "test");
  onTestFinished(() => gateway.stop());
  return gateway.publicUrls.map((url) => Number(new URL(url).port));
}

test("each gateway port uses its own Route, whose backends can be named ports or fixed statuses", async () => {
  const plane = await aMeshWithIdentities();
  const api = connectApi(plane.address);
  onTestFinished(() => api.close());
  const ports = await Promise.all(
    ["web", "admin"].map(async (name) => {
      const { port } = await aServer((_, response) => void response.end(name));
      return { name, port, protocol: "http1" as const };
    }),
  );
  const instance = anInstance({ service: "orders", ports, leaseMs: 300_000 });
  await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  const at = (path: string, backend: object) => ({
    matches: [{ path: { exact: path } }],
    backends: [backend],
  });
  const rules = [
    at("/", { service: "orders" }),
    at("/closed", { status: 500 }),
    at("/shop.Orders/Get", { status: 404 }),
    at("/typo", { service: "orders", port: "wbe" }),
  ];
  await plane.apply("Route", { rules }, { name: "one" });
  await plane.apply(
    "Route",
    { rules: [at("/", { service: "orders", port: "admin" })] },
    { name: "two" },
  );
  const probes = `127.0.0.1:${await freePort()}`;
  const listeners = ["one", "two", "absent"].map((route) => ({ listen: "127.0.0.1:0", route }));
  const [one = 0, two = 0] = await aGateway(plane.address, { listeners, probes });
  const probe = async (path: string) => (await fetch(`http://${probes}${path}`)).status;
  await waitUntil(async () => expect(await probe("/ready")).toBe(200));
  expect([await probe("/metrics"), await probe("/config")]).toEqual([200, 404]);

  const get = (port: number, path = "/") =>
    sendRequestTo({ port }, { path, headers: { host: "shop" } });
  for (let i = 0; i < 2; i++)
    expect([(await get(one)).body, (await get(two)).body]).toEqual(["web", "admin"]);
  expect(await get(one, "/closed")).toMatchObject({ status: 500, body: "Error 500 (NR).\n" });
  expect([(await get(one, "/typo")).status, (await get(two, "/closed")).status]).toEqual([
    503, 404,
  ]);
  const session = connectHttp2(`http://127.0.0.1:${one}`);
  const call = {
    ":method": "POST",
    ":path": "/shop.Orders/Get",
    "content-type": "application/grpc",
  };
  const [head] = await once(session.request(call).end().resume(), "response");
  session.close();
  expect(head["grpc-status"]).toBe("12");
});

test("a gateway without an identity identifies itself by its Route's name", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.apply("Route", { rules: [{ backends: [{ service: "orders" }] }] }, { name: "edge" });
  await mesh.beside(undefined, (await aServer((_, response) => void response.end())).port);
  const [port = 0] = await aGateway(mesh.address, { route: "edge", http: "127.0.0.1:0" });
  const { store, clock } = mesh.plane.traffic;
  const callers = async (): Promise<string[]> => {
    await sendRequestTo({ port }, { headers: { host: "shop" } });
    const stats = store.of(serviceKey("default", "orders"), clock.nowMs());
    return (stats?.callers(clock.nowMs()) ?? []).map(({ source }) => source);
  };
  await waitUntil(async () => expect(await callers()).toEqual(["default/edge"]));
  const request = { path: "", query: new Map(), caller: { name: "me", peer: "127.0.0.1:1" } };
  const page = await mesh.plane.features.pages["/gateways"]?.({
    ...request,
    signal: AbortSignal.abort(),
  });
  expect(page?.body).toEqual({ gateways: ["default/edge"] });
});

test("a certificate with a `host` setting is served only for that host, regardless of its subject names", async () => {
  const plane = await aMeshWithIdentities();
  const ca = new TestCa(scratchFolder());
  const certificates = [undefined, "*.example.com", "a.example.com"].map((host, i) => ({
    ...ca.issue({ commonName: `${i}`, names: "DNS:*.example.com,DNS:a.example.com" }),
    host,
  }));
  const listeners = [{ listen: "127.0.0.1:0", route: "edge", certificates }];
  const [port = 0] = await aGateway(plane.address, { listeners });
  const shownFor = async (servername: string) => {
    const socket = closeAfterTest(
      connect({ host: "127.0.0.1", port, servername, rejectUnauthorized: false }),
    );
    await once(socket, "secureConnect");
    const { CN } = socket.getPeerCertificate().subject;
    socket.destroy();
    return CN;
  };
  const names = ["other.org", "x.y.example.com", "A.example.com"];
  expect(await Promise.all(names.map(shownFor))).toEqual(["0", "1", "2"]);
});
