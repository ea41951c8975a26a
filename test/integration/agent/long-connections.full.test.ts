import { once } from "node:events";
import { get, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { status } from "@grpc/grpc-js";
import { WebSocket as UndiciWebSocket } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { startTcpService } from "../../support/proxy/tcp-service.ts";
import { anInstance } from "../../support/registry/builders.ts";

async function aRegistry() {
  const { address } = await aControlPlaneServer();
  const api = connectApi(address);
  onTestFinished(() => api.close());
  let generation = 0;
  const register = (service: string, id: string, port: number, protocol: Protocol, more = {}) => {
    const ports = [{ name: "main", port, protocol }];
    const process = { registrationId: `${service}-${id}` as never, generation: ++generation };
    const instance = anInstance({ service, id, ports, leaseMs: 300_000, ...process, ...more });
    return api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  };
  const evict = (service: string, instanceId: string) =>
    api.admin.evict({ lease: { namespace: "default", service, instanceId, registrationId: "" } });
  return { address, register, evict };
}

/** Connects to a fake database, which sends its name as a greeting. */
async function session(address: string | undefined) {
  const socket = connect(Number(address?.split(":")[1]), "127.0.0.1").on("error", () => {});
  onTestFinished(() => void socket.destroy());
  const closed = new Promise((resolve) => socket.once("close", resolve));
  return { name: String((await once(socket, "data"))[0]), closed };
}

test("database connections move to the standby when the primary fails, and back when it recovers", async () => {
  const { address, register } = await aRegistry();
  const master = await startTcpService((socket) => socket.pipe(socket).write("master"));
  const standby = await startTcpService((socket) => socket.pipe(socket).write("standby"));
  await register("db", "master", master.port, "tcp");
  await register("db", "standby", standby.port, "tcp", { priority: 1 });
  const { tcpAddresses } = await anAgent(
    address,
    `tcp: [{ listen: "127.0.0.1:0", service: db }]
services: [{ name: db, closeConnectionsOn: [unhealthy, failback] }]`,
  );
  const first = await session(tcpAddresses[0]);
  await register("db", "master", master.port, "tcp", { health: "unhealthy" });
  await first.closed;
  const second = await session(tcpAddresses[0]);
  await register("db", "master", master.port, "tcp");
  await second.closed;
  const third = await session(tcpAddresses[0]);
  expect([first.name, second.name, third.name]).toEqual(["master", "standby", "master"]);
  await waitUntil("the standby has no connection", () => standby.sockets.size === 0);
});

test("evicting an instance closes its WebSockets and streams, but lets a plain request finish", async () => {
  const { address, register, evict } = await aRegistry();
  const held: ServerResponse[] = [];
  const { server, port } = await aServer((request, response) => {
    if (request.url === "/events") response.write("first");
    else held.push(response);
  });
  const sockets = new WebSocketServer({ server });
  const [grpc] = await startGrpcEchoServers("a");
  await register("web", "one", port, "http1");
  await register("calls", "one", grpc.port, "grpc");
  const { listenAddress } = await anAgent(address);
  const mesh = await aMesh(address);
  const headers = { host: "web.weir" };

  const viaAgent = new WebSocket(`ws://${listenAddress}/`, { headers });
  const viaLibrary = new UndiciWebSocket("ws://web.weir/", { dispatcher: mesh.dispatcher });
  await Promise.all([once(viaAgent, "open"), once(viaLibrary, "open")]);
  const [events] = await once(get(`http://${listenAddress}/events`, { headers }), "response");
  const eventsOfLibrary = await mesh.fetch("http://web.weir/events");
  const request = once(get(`http://${listenAddress}/`, { headers }), "response");
  const calls = [
    new EchoClient(listenAddress, { "grpc.default_authority": "calls.weir" }),
    new EchoClient("weir:calls"),
  ].map((client) => client.serverStream("hold"));
  await Promise.all(calls.map((call) => once(call, "data")));
  await waitUntil("the request has arrived", () => held.length === 1);
  const closed = once(viaAgent, "close");
  const ends = Promise.all([
    once(viaLibrary, "close").catch(() => "broken"),
    once(events.resume(), "error"),
    expect(eventsOfLibrary.text()).rejects.toThrow(),
  ]);
  const callEnds = Promise.all(calls.map(async (call) => (await once(call, "error"))[0]));

  await Promise.all([evict("web", "one"), evict("calls", "one")]);
  await closed;
  held[0]?.end();
  expect((await request)[0].statusCode).toBe(200);
  await ends;
  const broken = { code: status.UNAVAILABLE, details: expect.stringContaining("evicted") };
  expect(await callEnds).toMatchObject([broken, broken]);
  await waitUntil("the instance has no WebSocket", () => sockets.clients.size === 0);
});

test("an agent that missed an eviction learns of it from its next endpoint snapshot", async () => {
  const plane = aControlPlane(new FakeClock());
  for (const id of ["a", "b"])
    plane.replica.register(aRegisterInput({ id, registrationId: id as never }));
  await plane.replica.evict({
    service: "default/orders",
    instanceId: "a",
    registrationId: "a",
  } as never);
  expect(new TestAgent(plane, "late").watch().updateLines.join()).toMatch(/^snapshot.* -a:evicted/);
});
