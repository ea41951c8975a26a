import { expect, onTestFinished, test } from "vitest";
import { ineffectiveProtectionWarnings } from "../../../src/apps/cli/resources/idle-guards.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities } from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";

const ca = await testAuthority();
const name = { kind: "NamespaceAccess", namespace: "default", name: "default" };

test("an isolated namespace protects a later service, whatever its Access allows, until the resource is deleted", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.apply(name.kind, {}, name);
  await mesh.beside(
    await ca.identity("orders"),
    (await aServer((_, response) => response.end("ok"))).port,
  );
  const [web, staged] = [
    await mesh.agent(await ca.identity("web")),
    await mesh.agent(await ca.identity("staging/web")),
  ];
  await Promise.all([web.sees(), staged.sees()]);
  const statuses = async () => [(await web.ask()).status, (await staged.ask()).status];
  expect((await staged.ask()).body).toContain(
    "add an exception to NamespaceAccess default/default",
  );
  await mesh.apply("Access", { audit: true, allow: [{ callers: ["staging/*"] }] });
  expect(await statuses()).toEqual([200, 403]);
  await mesh.apply(name.kind, { exceptions: [{ callers: ["staging/web"] }] }, name);
  expect(await statuses()).toEqual([200, 200]);
  await mesh.apply("Access", { allow: [{ callers: ["staging/*"] }] });
  await mesh.apply(name.kind, {}, name);
  expect(await statuses()).toEqual([403, 403]);
  const api = connectApi(mesh.address);
  onTestFinished(() => api.close());
  await api.resources.deleteResource({ name, etag: "", validateOnly: false, requestId: "" });
  await waitUntil(async () => expect(await statuses()).toEqual([403, 200]));
});

const MESH = { kind: "MeshAccess", namespace: "default", name: "mesh" };

test("a MeshAccess denies the callers of every later service without an allow list, until it is deleted", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.apply(MESH.kind, { default: "deny" }, MESH);
  const { port } = await aServer((_, response) => response.end("ok"));
  await mesh.beside(await ca.identity("orders"), port);
  const [web, staged] = [
    await mesh.agent(await ca.identity("web")),
    await mesh.agent(await ca.identity("staging/web")),
  ];
  await Promise.all([web.sees(), staged.sees()]);
  const statuses = async () => [(await web.ask()).status, (await staged.ask()).status];
  expect((await web.ask()).body).toContain(
    'the MeshAccess resource denies every call. Add "- callers: [web]" to the list allow of Access default/orders',
  );
  await mesh.apply("Access", { mode: "permissive" });
  expect(await statuses()).toEqual([403, 403]);
  await mesh.apply("Access", { allow: [{ callers: ["staging/web"] }] });
  expect(await statuses()).toEqual([403, 200]);
  await mesh.apply("Access", {});
  await mesh.apply(MESH.kind, { default: "audit" }, MESH);
  expect(await statuses()).toEqual([200, 200]);
  await mesh.apply(name.kind, {}, name);
  expect(await statuses()).toEqual([200, 403]);
  await mesh.apply(MESH.kind, { default: "deny" }, MESH);
  expect(await statuses()).toEqual([403, 403]);
  const api = connectApi(mesh.address);
  onTestFinished(() => api.close());
  await api.resources.deleteResource({ name: MESH, etag: "", validateOnly: false, requestId: "" });
  await waitUntil(async () => expect(await statuses()).toEqual([200, 403]));
});

test("a misnamed MeshAccess is rejected, and the services that one leaves open are named", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1-a");
  await expect(mesh.route({ default: "deny" }, "main", MESH.kind)).rejects.toThrow("name: mesh");
  await mesh.route({ audit: true }, "orders", "Access");
  await mesh.route({ default: "deny" }, MESH.name, MESH.kind);
  const { resource = expect.unreachable() } = await mesh.api.resources.getResource({ name: MESH });
  expect(await ineffectiveProtectionWarnings(mesh.api, [resource])).toEqual([
    expect.stringContaining("is not enforced for default/orders"),
    expect.stringContaining("does not close default/orders"),
  ]);
});

test("a misnamed NamespaceAccess is rejected, and one in an unsecured mesh is reported as not enforced", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1-a");
  await expect(mesh.route({}, "production", name.kind)).rejects.toThrow(
    "named after its namespace",
  );
  await mesh.route({}, "default", name.kind);
  const { resource = expect.unreachable() } = await mesh.api.resources.getResource({ name });
  expect(await ineffectiveProtectionWarnings(mesh.api, [resource])).toEqual([
    expect.stringContaining("is not enforced for orders"),
  ]);
  const { services } = await mesh.api.admin.listCallers({ namespace: "", service: "" });
  expect(services).toMatchObject([{ isIsolated: true, hasRules: false, unguardedCount: 1 }]);
});

test("an application that terminates mutual TLS itself is named, unlike one behind an inbound port", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.apply(name.kind, {}, name);
  await mesh.apply("Access", { allow: [{ callers: ["web"] }] });
  const identity = await ca.identity("orders");
  const aPort = async () => (await aServer((_, response) => response.end())).port;
  const direct = await aPort();
  await mesh.beside(identity, await aPort());
  await (await mesh.beside(identity, direct, "metadata: { weir-tls: mesh }")).sees(2);
  const api = connectApi(mesh.address);
  onTestFinished(() => api.close());
  const { services } = await api.admin.listCallers({ namespace: "", service: "" });
  expect(services).toMatchObject([{ unguardedCount: 0, unconfirmedInstances: [`o-${direct}`] }]);
  for (const one of [name, { ...name, kind: "Access", name: "orders" }]) {
    const { resource = expect.unreachable() } = await api.resources.getResource({ name: one });
    expect(await ineffectiveProtectionWarnings(api, [resource])).toEqual([
      expect.stringContaining(`o-${direct}: either the application terminates`),
    ]);
  }
});
