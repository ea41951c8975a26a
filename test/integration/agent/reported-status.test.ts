import { connect } from "node:net";
import { expect, test } from "vitest";
import { serverMetrics } from "../../../src/apps/control-plane/admin/metrics.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { idleAlarmsOf } from "../../support/control-plane/control-plane.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities, closeAfterTest } from "../../support/mesh/joined-mesh.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { readUntilEnd, startTcpService } from "../../support/proxy/tcp-service.ts";
import { metricsText } from "../../support/telemetry/metrics-text.ts";

async function findingsOf(plane: Parameters<typeof idleAlarmsOf>[0]) {
  const { findings } = await idleAlarmsOf(plane).diagnose();
  return Object.fromEntries(findings.map(({ id, what }) => [id, what]));
}

test("findings give an agent's failing health check and closed port, until the agent stops", async () => {
  const [mesh, local] = [await aMeshWithIdentities(), await freePort()];
  const { port } = await aServer((_, response) => response.writeHead(401).end());
  const instances = [{ service: "orders", port, probe: { http: "/healthz?key=secret" } }];
  const agent = await mesh.agent(
    undefined,
    JSON.stringify({ instances, upstream: [`db=127.0.0.1:${local}/tcp`] }),
  );
  await waitUntil(async () =>
    expect(await findingsOf(mesh.plane)).toMatchObject({
      "service-without-endpoints": expect.stringMatching(
        `GET /healthz answered 401.*:${port}/healthz\\)`,
      ),
      "upstream-closed": expect.stringContaining(`127.0.0.1:${local}`),
    }),
  );
  expect(metricsText(serverMetrics(mesh.plane, mesh.plane.admin.status()))).toContain(
    'weir_service_closed_ports{service="default/db"} 1',
  );
  await agent.stop();
  await waitUntil(async () =>
    expect(await findingsOf(mesh.plane)).not.toHaveProperty("upstream-closed"),
  );
  // A clean exit leaves an empty report, whereas the report of a broken stream expires.
  expect(mesh.plane.statusReports.all()).toMatchObject([{ report: { closedPorts: [] } }]);
});

test("a database that is registered as HTTP is reported without a label, and its connections fail", async () => {
  const [mesh, local] = [await aMeshWithIdentities(), await freePort()];
  const { port } = await startTcpService((socket) => socket.resume().end("N"));
  const instances = [{ service: "orders", port, inbound: `127.0.0.1:${await freePort()}` }];
  await mesh.agent(
    undefined,
    JSON.stringify({ instances, upstream: [`orders=127.0.0.1:${local}/tcp`] }),
  );
  await waitUntil(async () =>
    expect((await findingsOf(mesh.plane))["port-not-http"]).toContain(`port ${port} `),
  );
  const client = closeAfterTest(connect(local, "127.0.0.1"));
  client.write(Buffer.from("0000000804d2162f", "hex"));
  await readUntilEnd(client);
  const { traffic } = mesh.plane;
  await waitUntil(() =>
    expect(
      traffic.of(serviceKey("default", "orders"))?.figures(traffic.clock.nowMs()).requests?.causes,
    ).toContainEqual(
      expect.objectContaining({ outcome: "no_response", cause: "protocol mismatch" }),
    ),
  );
});

test("the 502 for a revoked instance advises checking its certificate, not its port", async () => {
  const [mesh, ca] = [await aMeshWithIdentities(), await testAuthority()];
  const [web, orders] = [
    await ca.identity("web"),
    await ca.identity("orders", { holder: "orders.1" }),
  ];
  await mesh.beside(orders, (await aServer((_, response) => response.end())).port);
  const caller = await mesh.agent(web, "timeouts: { connect: 20s }");
  await caller.sees();
  web.change({ revoked: ["orders.1"] });
  expect((await caller.ask()).body).toMatch(/^502.*was revoked.*the TLS handshake failed/);
});

test("`weir endpoints` gives the reason that an application passed to the library, and calls to an unknown name", async () => {
  const { address, adminAddress } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  const registration = await mesh.register({
    service: "orders",
    id: "one",
    port: await freePort(),
  });
  registration.setHealthy(false, "the cache is cold");
  await mesh.fetch("http://odrers.weir/").then((response) => response.text(), String);
  await waitUntil(async () =>
    expect(await (await fetch(`http://${adminAddress}/reported`)).text()).toMatch(/cold.*odrers/s),
  );
  const endpoints = (name: string) => new WeirProcess(["endpoints", name, "--server", address]);
  await endpoints("orders").line(/one is unhealthy: the cache is cold/);
  await endpoints("odrers").line(/1 call to default.odrers failed recently/);
});
