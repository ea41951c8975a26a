import { spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { connectivityState } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointForServer, FakeChannelMesh } from "../../support/mesh/channel-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";

test("a gRPC client created before the mesh fails with a clear error, and works once the mesh is open", async () => {
  const [a] = await startGrpcEchoServers("a");
  const client = new EchoClient("weir:orders");
  expect(await client.say()).toBe("14: no mesh is open in this process: call Mesh.connect first");
  const ready = promisify(client.client.waitForReady.bind(client.client))(Date.now() + 10_000);
  const patient = client.say("hello", { waitForReady: true });
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await patient).toBe("a");
  await ready;
  expect(await client.say()).toBe("a");
});

test("after the mesh closes, calls fail immediately, even with waitForReady, until a mesh is open again", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  const close = mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  const client = new EchoClient("weir:orders");
  const slow = client.say("hold");
  await waitUntil("it arrived", () => a.heldCount === 1);
  close();
  close();
  const closed = "14: the mesh is closed: call Mesh.connect again";
  expect(await client.say()).toBe(closed);
  expect(await client.say("hello", { waitForReady: true })).toBe(closed);
  expect(await new EchoClient("weir:orders").say()).toBe(closed);
  a.release();
  expect(await slow).toBe("a");
  expect(mesh.inFlight()).toEqual({ a: 0 });
  mesh.open();
  expect(await client.say()).toBe("a");
});

test("a gRPC target uses the default mesh unless it names another mesh", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const [one, two] = [new FakeChannelMesh(), new FakeChannelMesh()];
  const closeOne = one.open("one");
  one.setEndpoints([endpointForServer(a)]);
  const early = new EchoClient("weir:orders");
  expect(await early.say()).toBe("a");
  two.open("two");
  two.setEndpoints([endpointForServer(b)]);
  expect(await new EchoClient("weir://one/orders").say()).toBe("a");
  expect(await new EchoClient("weir://two/default/orders").say()).toBe("b");
  expect(await early.say()).toBe("a");
  expect(await new EchoClient("weir:orders").say()).toBe(
    '14: several meshes are open in this process: "one", "two": give each its own name in Mesh.connect, and name the one that is meant: weir://MESH/SERVICE',
  );
  expect(await new EchoClient("weir://three/orders").say()).toBe(
    '14: no mesh "three" is open in this process, only "one", "two"',
  );
  const chosen = new FakeChannelMesh();
  const closeChosen = chosen.open();
  chosen.setEndpoints([endpointForServer(b)]);
  expect(await new EchoClient("weir:orders").say()).toBe("b");
  closeChosen();
  closeOne();
  expect(await early.say()).toBe("b");
});

test("the same service name in another namespace resolves to a different service", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await new EchoClient("weir:orders").say()).toBe("a");
  const answer = new EchoClient("weir:shop/orders").say("hello", { deadlineMs: 2_000 });
  await waitUntil("both are asked for", () => mesh.asked.length === 2);
  expect(mesh.asked).toEqual(["default/orders", "shop/orders"]);
  expect(await answer).toMatch(/^4:/);
});

test("a gRPC call to an unknown service fails until an instance registers", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([], "payments");
  const client = new EchoClient("weir:payments");
  expect(await client.say()).toBe(
    "14: default/payments has no endpoints: no instance is registered; start one, or check the name",
  );
  mesh.setEndpoints([endpointForServer(a)], "payments");
  expect(await client.say()).toBe("a");
});

test("a call to a service whose endpoints are all unhealthy fails with that reason", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([
    endpointForServer(a, { state: "unhealthy" }),
    endpointForServer(b, { state: "unhealthy" }),
  ]);
  const client = new EchoClient("weir:orders");
  expect(await client.say()).toMatch(
    /^14: no endpoint of default\/orders can take requests \(2 unh/,
  );
  expect(a.connectionCount).toBe(0);
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b, { state: "unhealthy" })]);
  expect(await client.tally(4)).toEqual({ a: 4 });
  expect(b.connectionCount).toBe(0);
});

test("calls fail after 5 s without a response from the control plane, and work once it responds", async () => {
  const [a] = await startGrpcEchoServers("a");
  const clock = new FakeClock();
  const mesh = new FakeChannelMesh("round_robin", clock);
  mesh.open();
  const client = new EchoClient("weir:orders");
  const early = client.say();
  await waitUntil("it is asked for", () => mesh.asked.length === 1);
  clock.advance(5_000);
  expect(await early).toMatch(/^14: no control plane has said yet which endpoints default\/orders/);
  expect(await client.say()).toMatch(/^14: no control plane has said yet/);
  mesh.setEndpoints([endpointForServer(a)]);
  expect(await client.say()).toBe("a");
});

test("draining endpoints receive calls if no other endpoints remain", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a, { state: "draining", revision: 1 })]);
  expect(await new EchoClient("weir:orders").tally(3)).toEqual({ a: 3 });
});

test("a new process at an endpoint's address starts with no calls in flight", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  const client = new EchoClient("weir:orders");
  const slow = client.say("hold");
  await waitUntil("it arrived", () => a.heldCount === 1);
  mesh.setEndpoints([endpointForServer(a, { process: "a-2" })]);
  expect(await client.say()).toBe("a");
  expect([...mesh.upstream().loads].map(({ inFlight }) => inFlight)).toEqual([0]);
  expect([...mesh.upstream().retired].map(({ inFlight }) => inFlight)).toEqual([1]);
  a.release();
  expect(await slow).toBe("a");
  expect([...mesh.upstream().retired]).toEqual([]);
});

test.each(["weir:Orders", "weir:orders:8080", "weir://orders", "weir:/orders", "weir:a/b/c"])(
  "creating a client for the invalid target %s throws",
  (target) => {
    expect(() => new EchoClient(target)).toThrow(/names no service: write weir:SERVICE, /);
  },
);

test("the user's methodConfig applies, including its timeouts", async () => {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  const methodConfig = [{ name: [{ service: "weir.test.Echo" }], timeout: "2s" }];
  const client = new EchoClient("weir:orders", {
    "grpc.service_config": JSON.stringify({ methodConfig }),
  });
  expect(await client.say()).toBe("a");
  expect(await client.say("hold")).toMatch(/^4: Deadline exceeded/);
});

test("an idle gRPC channel uses the current endpoints when it is used again", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  const client = new EchoClient("weir:orders", { "grpc.client_idle_timeout_ms": 1_000 });
  expect(await client.say()).toBe("a");
  const channel = client.client.getChannel();
  await waitUntil("it is idle", () => {
    return channel.getConnectivityState(false) === connectivityState.IDLE;
  });
  mesh.setEndpoints([endpointForServer(b)]);
  expect(await client.say()).toBe("b");
});

test("a process exits after its mesh is closed, even if its gRPC clients were never closed", async () => {
  const [a] = await startGrpcEchoServers("a");
  const script = new URL("../../support/mesh/channel-mesh-program.ts", import.meta.url);
  const child = spawn(process.execPath, [script.pathname, String(a.port)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let output = "";
  child.stdout.on("data", (text) => {
    output += text;
  });
  const [code] = await once(child, "exit", { signal: AbortSignal.timeout(10_000) });
  expect([code, output.trim()]).toEqual([0, "a"]);
});
