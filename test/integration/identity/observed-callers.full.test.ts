import { expect, onTestFinished, test } from "vitest";
import { findStrictModeBlockers } from "../../../src/apps/cli/access/strict-obstacles.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities, spiffeIdOf } from "../../support/mesh/joined-mesh.ts";
import { aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { aTerminal } from "../../support/programs/commands.ts";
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
