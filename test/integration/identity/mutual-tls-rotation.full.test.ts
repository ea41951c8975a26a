import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { Pool } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import {
  aMeshWithIdentities,
  closeAfterTest,
  TCP_DEFAULTS_YAML,
  TCP_LISTENER_YAML,
  waitForClose,
} from "../../support/mesh/joined-mesh.ts";
import { aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { echoSocket, readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";

const [ca, next] = [await testAuthority(), await testAuthority()];

test.each(["http1", "grpc"])(
  "no %s request fails while the leaf and root certificates are rotated",
  async (protocol) => {
    const mesh = await aMeshWithIdentities();
    const [grpc] = await startGrpcEchoServers("ok");
    const http = await aServer((request, response) =>
      request.resume().on("end", () => response.end("ok")),
    );
    const both = { web: await ca.identity("web"), orders: await ca.identity("orders") };
    await mesh.beside(both.orders, protocol === "grpc" ? grpc.port : http.port);
    const web = await mesh.agent(both.web);
    await web.sees();
    const client = new EchoClient(web.address, { "grpc.default_authority": "orders.weir" });
    const pool = new Pool(`http://${web.address}`);
    onTestFinished(() => pool.destroy());
    const post = {
      method: "POST",
      path: "/",
      body: "x",
      headers: { host: "orders.weir" },
    } as const;
    const load = startLoadLoop({ pauseMs: 0, lanes: 8 }, async () =>
      protocol === "grpc" ? client.say() : (await pool.request(post)).body.text(),
    );
    const goesOn = () => {
      const wanted = load.endedCount + 50;
      return waitUntil("further requests", () => load.endedCount >= wanted);
    };
    const steps = [
      async (name: string) => ({ svids: await ca.svids(name) }),
      async () => ({ roots: ca.trust.roots + next.trust.roots }),
      async (name: string) => ({ svids: await next.svids(name) }),
      async () => ({ roots: next.trust.roots }),
    ];
    for (const step of steps) {
      for (const [name, identity] of Object.entries(both)) {
        await goesOn();
        identity.change(await step(name));
      }
    }
    await goesOn();
    expect([...new Set(await load.finish())]).toEqual(["ok"]);
  },
);

test("an agent serves no request on a connection whose client certificate has expired", async () => {
  const mesh = await aMeshWithIdentities();
  const orders = await mesh.beside(
    await ca.identity("orders"),
    (await aServer((_, response) => response.end("ok"))).port,
  );
  const [port = 0] = await orders.sees();
  const [svid] = await ca.svids("web", { lifeMs: 7_000 });
  const open = () =>
    closeAfterTest(connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false, ...svid }));
  const get = async (socket: ReturnType<typeof open>) => {
    socket.write("GET / HTTP/1.1\r\nhost: orders.weir\r\n\r\n");
    return String((await once(socket, "data"))[0]);
  };
  const [busy, idle] = [open(), open()];
  expect(await get(idle)).toContain("200 OK");
  const last = await waitUntil("the last response", async () => {
    const response = await get(busy);
    return response.includes("connection: close") && { response, atMs: Date.now() };
  });
  // On a stalled machine, the certificate may expire before this response.
  if (last.atMs < svid.expiresAtMs) expect(last.response).toContain("200 OK");
  await waitUntil("the expiry", () => Date.now() > svid.expiresAtMs);
  expect(await get(idle)).toMatch(/403.*expired/s);
}, 30_000);

test.each([
  ["its holder is revoked", { revoked: ["web"] }],
  ["its root is removed", { roots: next.trust.roots }],
])("an open TCP tunnel survives a certificate renewal, and closes when %s", async (_, change) => {
  const mesh = await aMeshWithIdentities();
  const both = {
    web: await ca.identity("web", { holder: "web.1" }),
    orders: await ca.identity("orders"),
  };
  await mesh.beside(both.orders, (await startTcpService(echoSocket)).port, TCP_DEFAULTS_YAML);
  const web = await mesh.agent(both.web, TCP_LISTENER_YAML);
  await web.sees();
  const socket = web.connect();
  socket.write("1");
  await readUntilText(socket, "1");
  for (const [name, identity] of Object.entries(both))
    identity.change({ svids: await ca.svids(name) });
  socket.write("2");
  await readUntilText(socket, "2");
  both.orders.change(change);
  await waitForClose(socket);
});

test("switching to strict mode closes open plaintext tunnels at both the instance and the caller", async () => {
  const mesh = await aMeshWithIdentities();
  const { port } = await startTcpService(echoSocket);
  const both = { web: await ca.identity("web"), orders: await ca.identity("orders") };
  for (const identity of Object.values(both)) identity.change({ mode: "permissive" });
  await registerEndpoint(mesh.address, "a-old", port, { protocol: "tcp" });
  const web = await mesh.agent(both.web, TCP_LISTENER_YAML);
  await web.sees();
  const outgoing = web.connect();
  outgoing.write("1");
  await readUntilText(outgoing, "1");
  const orders = await mesh.beside(both.orders, port, TCP_DEFAULTS_YAML);
  const incoming = closeAfterTest(
    connect((await orders.sees(2)).find((one) => one !== port) ?? 0, "127.0.0.1"),
  );
  incoming.write("1");
  await readUntilText(incoming, "1");
  for (const identity of Object.values(both)) identity.change({ mode: "strict" });
  await Promise.all([waitForClose(outgoing), waitForClose(incoming)]);
});
