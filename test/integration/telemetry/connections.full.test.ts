import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { WebSocket as UndiciWebSocket } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { meshServiceDetail } from "../../../src/apps/cli/traffic/mesh-rates.ts";
import { serviceDetailTables } from "../../../src/apps/cli/traffic/stat-table.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { startTcpService } from "../../support/proxy/tcp-service.ts";
import { anInstance } from "../../support/registry/builders.ts";

/** Starts a control plane with the service `orders`, and an agent that calls the service. */
async function aCalledService(port: number, protocol: Protocol) {
  const server = await aControlPlaneServer();
  const api = connectApi(server.address);
  onTestFinished(() => api.close());
  const instance = anInstance({
    id: "a",
    ports: [{ name: "main", port, protocol }],
    leaseMs: 300_000,
  });
  await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  const agent = await anAgent(server.address, `tcp: [{ listen: "127.0.0.1:0", service: orders }]`);
  const page = async (): Promise<string> =>
    (await fetch(`http://${agent.adminAddress}/endpoints`)).text();
  await waitUntil(async () => expect(await page()).toContain(String(port)));
  return { server, api, agent };
}

/** Reads the non-zero connection metrics, keyed by their last label or else by their name. */
async function countsAt(address: string | undefined): Promise<Record<string, number>> {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  const lines = text.matchAll(
    /^weir_\w+_connections?_(\w+)\{service="default\/orders"(?:,\w+="(\w+)")?\} ([1-9]\d*)$/gm,
  );
  return Object.fromEntries(
    Array.from(lines, ([, name, label, value]) => [label ?? name, Number(value)]),
  );
}

test("TCP byte counts and close reasons appear in the metrics and in weir stat", async () => {
  const { port } = await startTcpService((socket) => {
    socket.on("end", () => socket.end());
    socket.on("data", (data) => {
      if (String(data) === "ping") socket.write("answer");
      if (String(data) === "drop") socket.end();
    });
  });
  const { server, api, agent } = await aCalledService(port, "tcp");
  const send = (text: string): Socket => {
    const socket = connect(Number(agent.tcpAddresses[0]?.split(":")[1]), "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    socket.on("error", () => {}).write(text);
    return socket.resume();
  };
  await once(send("ping"), "data");
  await once(send("drop"), "close");
  await once(send("note").end(), "close");

  const counts = { open: 1, opened_total: 3, dropped: 1, unanswered: 1, sent: 12, received: 6 };
  await waitUntil(async () => expect(await countsAt(agent.adminAddress)).toEqual(counts));
  await waitUntil(async () => expect(await countsAt(server.adminAddress)).toEqual(counts));
  const name = { namespace: "default", service: "orders" };
  const stat = async (): Promise<string> => {
    await once(send("drop"), "close");
    return serviceDetailTables(meshServiceDetail(await api.admin.getTraffic(name)), false);
  };
  await waitUntil(async () => expect(await stat()).toMatch(/^ {2}a +1 .* B .* dropped/m));

  await api.admin.evict({ lease: { ...name, instanceId: "a", registrationId: "" } });
  await waitUntil(async () =>
    expect(await countsAt(agent.adminAddress)).toMatchObject({ mesh: 1 }),
  );
});

test("agents and the library count WebSockets that an instance drops after the handshake", async () => {
  const program = await aServer(() => {});
  new WebSocketServer({ server: program.server }).on("connection", (socket, { url }) => {
    if (url === "/drop") socket.terminate();
    else if (url === "/error") socket.close(1011);
    else socket.send("hello");
  });
  const { server, agent } = await aCalledService(program.port, "http1");
  for (const path of ["/drop", "/error", "/greet"]) {
    const socket = new WebSocket(`ws://${agent.listenAddress}${path}`, {
      headers: { host: "orders.weir" },
    });
    await once(
      socket.on("message", () => socket.close()),
      "close",
    );
  }
  await waitUntil(async () =>
    expect(await countsAt(agent.adminAddress)).toMatchObject({
      opened_total: 3,
      dropped: 2,
      client: 1,
    }),
  );

  const { dispatcher } = await aMesh(server.address, { subscribe: ["orders"] });
  for (const path of ["/drop", "/greet"]) {
    const socket = new UndiciWebSocket(`ws://orders.weir${path}`, { dispatcher });
    socket.addEventListener("message", () => socket.close());
    await new Promise((resolve) => socket.addEventListener("close", resolve));
  }
  // Two greetings take 7 bytes each, their Close frames 2 each, and the Close frame with a code takes 4.
  await waitUntil(async () =>
    expect(await countsAt(server.adminAddress)).toMatchObject({
      opened_total: 5,
      dropped: 3,
      received: 22,
    }),
  );
});
