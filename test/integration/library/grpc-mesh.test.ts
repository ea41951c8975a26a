import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointForServer, FakeChannelMesh } from "../../support/mesh/channel-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";

/** Waits until the client is connected to all servers. Before that, calls go only to the connected servers. */
async function waitUntilConnectedToAll(
  client: EchoClient,
  servers: readonly { connectionCount: number }[],
) {
  client.client.getChannel().getConnectivityState(true);
  await waitUntil("all are connected to", () => {
    return servers.every(({ connectionCount }) => connectionCount > 0);
  });
  // The servers have accepted the connections, but the client must also receive their SETTINGS frames.
  for (let i = 0; i < 2 * servers.length; i++) await client.say();
}

test("gRPC channels balance per call, not per connection", async () => {
  const servers = await startGrpcEchoServers("a", "b", "c");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints(servers.map((server) => endpointForServer(server)));
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, servers);
  expect(await client.tally(30)).toEqual({ a: 10, b: 10, c: 10 });
  expect(servers.map(({ connectionCount }) => connectionCount)).toEqual([1, 1, 1]);
  expect(servers[0].authority).toBe("orders.weir");
  expect(mesh.inFlight()).toEqual({ a: 0, b: 0, c: 0 });
});

test("gRPC channels respect weights, and a weight change opens no new connection", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh("weighted_round_robin");
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  mesh.setEndpoints([endpointForServer(a, { weight: 300 }), endpointForServer(b)]);
  expect(await client.tally(40)).toEqual({ a: 30, b: 10 });
  mesh.setEndpoints([
    endpointForServer(a, { weight: 300 }),
    endpointForServer(b, { state: "unhealthy" }),
  ]);
  expect(await client.tally(10)).toEqual({ a: 10 });
  mesh.setEndpoints([endpointForServer(a, { weight: 100 }), endpointForServer(b)]);
  expect(await client.tally(20)).toEqual({ a: 10, b: 10 });
  expect([a.connectionCount, b.connectionCount]).toEqual([1, 1]);
});

test("least_request spreads gRPC calls evenly even when they start at the same time", async () => {
  const servers = await startGrpcEchoServers("a", "b", "c");
  const mesh = new FakeChannelMesh("least_request_full_scan");
  mesh.open();
  mesh.setEndpoints(servers.map((server) => endpointForServer(server)));
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, servers);
  const answers = Array.from({ length: 12 }, () => client.say("hold"));
  await waitUntil("all calls arrived", () => {
    return servers.reduce((sum, { heldCount }) => sum + heldCount, 0) === 12;
  });
  expect(servers.map(({ heldCount }) => heldCount)).toEqual([4, 4, 4]);
  servers[1].release();
  await waitUntil("b is idle", () => mesh.inFlight()["b"] === 0);
  expect(await client.tally(3)).toEqual({ b: 3 });
  for (const server of servers) server.release();
  await Promise.all(answers);
  expect(mesh.inFlight()).toEqual({ a: 0, b: 0, c: 0 });
});

test("a removed endpoint completes its calls and streams, and no call fails", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  const slow = [client.say("hold"), client.say("hold")];
  const streams = [client.serverStream("hold"), client.serverStream("hold")];
  const heard: string[] = [];
  for (const stream of streams) stream.on("data", (text: string) => heard.push(text));
  await waitUntil("both hold both", () => a.heldCount === 2 && b.heldCount === 2);
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await client.tally(10)).toEqual({ a: 10 });
  expect(mesh.inFlight()).toEqual({ a: 2, b: 2 });
  a.release();
  b.release();
  expect((await Promise.all(slow)).sort()).toEqual(["a", "b"]);
  await waitUntil("the streams end", () => heard.length === 4);
  expect(heard.sort()).toEqual(["a 1", "a 2", "b 1", "b 2"]);
  await waitUntil("all ended", () => mesh.upstream().stats.inFlight === 0);
  expect(mesh.idle).toEqual(["b"]);
});

test("a draining endpoint completes its open gRPC calls and receives no new ones", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  const slow = [client.say("hold"), client.say("hold")];
  await waitUntil("both hold one", () => a.heldCount === 1 && b.heldCount === 1);
  mesh.setEndpoints([
    endpointForServer(a),
    endpointForServer(b, { state: "draining", revision: 1 }),
  ]);
  expect(await client.tally(10)).toEqual({ a: 10 });
  expect(mesh.idle).toEqual([]);
  b.release();
  a.release();
  expect((await Promise.all(slow)).sort()).toEqual(["a", "b"]);
  await waitUntil("b is reported idle", () => mesh.idle.includes("b"));
  b.kill();
  expect(await client.tally(20)).toEqual({ a: 20 });
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await client.tally(20)).toEqual({ a: 20 });
});

test("undoing a drain opens no new connection", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  mesh.setEndpoints([
    endpointForServer(a),
    endpointForServer(b, { state: "draining", revision: 1 }),
  ]);
  expect(await client.tally(4)).toEqual({ a: 4 });
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b, { revision: 2 })]);
  expect(await client.tally(4)).toEqual({ a: 2, b: 2 });
  expect([a.connectionCount, b.connectionCount]).toEqual([1, 1]);
});

test("killing an instance fails only the calls that were in flight there", async () => {
  const [a, b, c] = await startGrpcEchoServers("a", "b", "c");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b), endpointForServer(c)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b, c]);
  const slow = [client.say("hold"), client.say("hold"), client.say("hold")];
  await waitUntil("each holds one", () => {
    return a.heldCount === 1 && b.heldCount === 1 && c.heldCount === 1;
  });
  b.kill();
  a.release();
  c.release();
  expect((await Promise.all(slow)).map((text) => text.slice(0, 2)).sort()).toEqual([
    "14",
    "a",
    "c",
  ]);
  const tally = await client.tally(30);
  expect(Object.keys(tally).sort()).toEqual(["a", "c"]);
  expect(mesh.inFlight()).toEqual({ a: 0, b: 0, c: 0 });
});

test("with retryUnavailable, killing an instance fails no call", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open("default", { retryUnavailable: true });
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  const slow = [client.say("hold"), client.say("hold")];
  await waitUntil("both hold one", () => a.heldCount === 1 && b.heldCount === 1);
  b.kill();
  await waitUntil("a has both", () => a.heldCount === 2);
  a.release();
  expect(await Promise.all(slow)).toEqual(["a", "a"]);
  expect(mesh.inFlight()).toEqual({ a: 0, b: 0 });
});

test.each([false, true])(
  "all four gRPC call types work, with retries: %s",
  async (retryUnavailable) => {
    const [a] = await startGrpcEchoServers("a");
    const mesh = new FakeChannelMesh();
    mesh.open("default", { retryUnavailable });
    mesh.setEndpoints([endpointForServer(a)]);
    const client = new EchoClient("weir:orders");
    expect(await client.say()).toBe("a");
    expect(await client.clientStream(["x", "y"])).toBe("a got 2");
    const sent: string[] = [];
    for await (const text of client.serverStream("hello")) sent.push(String(text));
    expect(sent).toEqual(["a 1", "a 2"]);
    const bidi = client.bidi();
    bidi.write("x");
    bidi.end();
    const echoed: string[] = [];
    for await (const text of bidi) echoed.push(String(text));
    expect(echoed).toEqual(["a x"]);
    expect(mesh.upstream().stats).toMatchObject({ begun: 4, succeeded: 4 });
    expect(mesh.inFlight()).toEqual({ a: 0 });
  },
);

test("closing a client closes all its connections, even after endpoint changes", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntilConnectedToAll(client, [a, b]);
  mesh.setEndpoints([
    endpointForServer(a, { weight: 7 }),
    endpointForServer(b, { process: "b-2" }),
  ]);
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await client.say()).toBe("a");
  client.client.close();
  await waitUntil("all are closed", () => a.openCount + b.openCount === 0);
});
