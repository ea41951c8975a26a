import { expect, onTestFinished, test } from "vitest";
import { findStrictModeBlockers } from "../../../src/apps/cli/access/strict-obstacles.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities, spiffeIdOf } from "../../support/mesh/joined-mesh.ts";
import { aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { aTerminal } from "../../support/programs/commands.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { echoRequestAsJson, sendRequestTo } from "../../support/proxy/http-client.ts";

const ca = await testAuthority();

test("the access rules suggested from observed traffic allow every caller that has an identity", async () => {
  const mesh = await aMeshWithIdentities();
  const { port } = await aServer(echoRequestAsJson);
  const identity = await ca.identity("orders");
  identity.change({ mode: "permissive" });
  await mesh.beside(identity, port);
  await registerEndpoint(mesh.address, "old", port, { service: "legacy" });
  const web = await mesh.agent(await ca.identity("web"));
  const carts = await mesh.agent(await ca.identity("shop/carts"));
  const [inbound = 0] = await web.sees();
  await Promise.all([web.ask(), web.ask(), sendRequestTo({ port: inbound })]);
  const api = connectApi(mesh.address);
  onTestFinished(() => api.close());
  const seen = (what: string, wanted: object[]) =>
    waitUntil(what, async () => {
      const [orders] = (await api.admin.listCallers({ namespace: "default", service: "orders" }))
        .services;
      expect(orders?.callers).toMatchObject(wanted);
      return true;
    });
  const anonymous = { id: "", address: "127.0.0.1", allowed: 1 };
  await seen("both callers", [{ id: spiffeIdOf("web"), allowed: 2 }, anonymous]);
  expect((await findStrictModeBlockers(api)).map(({ text }) => text)).toEqual([
    expect.stringContaining("default/legacy has instances without mutual TLS (1: old)"),
    expect.stringContaining("127.0.0.1 called default/orders without an identity (1 requests"),
  ]);

  const terminal = aTerminal();
  terminal.address = mesh.address;
  const { out, err } = await terminal.run("access suggest");
  expect(out).toContain('- callers: ["web"]');
  expect(err).toContain("default/orders has callers without an identity");
  terminal.write("access.yaml", out);
  expect(await terminal.run("apply -f access.yaml --wait")).toMatchObject({ exit: 0 });
  expect((await carts.ask()).status).toBe(200);
  await seen("the audited caller", [{ audited: 0 }, { allowed: 1, audited: 1 }, anonymous]);
  expect((await terminal.run("access callers orders")).out).toMatch(
    /ns\/shop\/svc\/carts +1 +0 +1 /,
  );
}, 60_000);

test("a mesh gets from audit mode to a default of deny with the suggested gRPC methods", async () => {
  const mesh = await aMeshWithIdentities();
  const [server] = await startGrpcEchoServers("a");
  await mesh.beside(await ca.identity("orders"), server.port);
  const web = await mesh.agent(await ca.identity("web"));
  await web.sees();
  const client = new EchoClient(web.address, { "grpc.default_authority": "orders.weir" });
  const terminal = aTerminal();
  terminal.address = mesh.address;
  const apply = async (text: string): Promise<void> => {
    terminal.write("access.yaml", text);
    expect(await terminal.run("apply -f access.yaml --wait")).toMatchObject({ exit: 0 });
  };
  await apply("{ kind: MeshAccess, name: mesh, spec: { default: audit } }");
  expect(await client.say()).toMatch(/^a/);
  const { callers } = mesh.plane.traffic.store;
  await waitUntil(() =>
    expect(callers.callersOf("default/orders" as ServiceKey)).toMatchObject([{ audited: 1 }]),
  );
  expect((await terminal.run("access suggest")).out).toContain("audit: true");
  await apply("{ kind: MeshAccess, name: mesh, spec: { default: deny } }");
  expect(await client.say()).toMatch(/^7: /);
  const { out } = await terminal.run("access suggest");
  expect(out).toContain('- { service: "weir.test.Echo", method: "Unary" }');
  await apply(out);
  expect(await client.say()).toMatch(/^a/);
  await expect(client.bidi().end("1").toArray()).rejects.toMatchObject({ code: 7 });
}, 60_000);

test("traffic between two services is reported as encrypted only if all endpoints use TLS", async () => {
  const mesh = await aMeshWithIdentities();
  const { port } = await aServer(echoRequestAsJson);
  await mesh.beside(await ca.identity("orders"), port);
  const identity = await ca.identity("web");
  identity.change({ mode: "permissive" });
  const instance = "instances: [{ service: web, id: w, port: 1, probe: { none: true } }]";
  const web = await mesh.agent(identity, instance);
  const edgeIs = (isEncrypted: boolean) =>
    waitUntil("the edge", async () => {
      await web.ask();
      const { traffic } = mesh.plane;
      const callers =
        traffic.of("default/orders" as ServiceKey)?.callers(traffic.clock.nowMs()) ?? [];
      return callers.some((one) => one.source === "default/web" && one.isEncrypted) === isEncrypted;
    });
  await edgeIs(true);
  await registerEndpoint(mesh.address, "old", port);
  await edgeIs(false);
});
