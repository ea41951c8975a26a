import { CallCredentials, Metadata, status } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointForServer, FakeChannelMesh } from "../../support/mesh/channel-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { type EchoServer, startGrpcEchoServers } from "../../support/proxy/echo-server.ts";

async function oneServer(): Promise<{ a: EchoServer; mesh: FakeChannelMesh; client: EchoClient }> {
  const [a] = await startGrpcEchoServers("a");
  const mesh = new FakeChannelMesh("peak_ewma");
  mesh.open();
  mesh.setEndpoints([endpointForServer(a)]);
  const client = new EchoClient("weir:orders");
  await client.say();
  return { a, mesh, client };
}

test.each([
  { code: status.NOT_FOUND, counts: "succeeded", because: "the application answered" },
  { code: status.RESOURCE_EXHAUSTED, counts: "succeeded", because: "the application answered" },
  { code: status.UNAVAILABLE, counts: "failed", because: "the endpoint cannot" },
  { code: status.INTERNAL, counts: "failed", because: "the endpoint is broken" },
  { code: status.CANCELLED, counts: "cancelled", because: "nobody wanted the answer" },
] as const)(
  "the library counts a call with gRPC status $code as $counts, because $because",
  async ({ code, counts }) => {
    const { mesh, client } = await oneServer();
    const before = mesh.upstream().stats[counts];
    expect(await client.say(`fail ${code}`)).toBe(`${code}: told to fail ${code}`);
    expect(mesh.upstream().stats[counts]).toBe(before + 1);
    expect(mesh.inFlight()).toEqual({ a: 0 });
  },
);

test("cancelled and timed-out calls no longer count as in flight", async () => {
  const { a, mesh, client } = await oneServer();
  const answer = new Promise<string>((resolve) => {
    const call = client.start("hold", resolve);
    void waitUntil("it arrived", () => a.heldCount === 1, { timeoutMs: 20_000 }).then(() =>
      call.cancel(),
    );
  });
  expect(await answer).toBe("1: Cancelled on client");
  expect(await client.say("hold", { deadlineMs: 1_000 })).toMatch(/^4: Deadline exceeded/);
  expect(mesh.inFlight()).toEqual({ a: 0 });
  expect(mesh.upstream().stats).toMatchObject({ succeeded: 1, failed: 1, cancelled: 1 });
});

test.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])(
  "a call that is cancelled %i microtasks after it was made is not in flight",
  async (microtasks) => {
    const { mesh, client } = await oneServer();
    const answer = new Promise<string>((resolve) => {
      const call = client.start("hello", resolve);
      let left = microtasks;
      const tick = () => (left-- === 0 ? call.cancel() : queueMicrotask(tick));
      tick();
    });
    expect(await answer).toBe("1: Cancelled on client");
    await waitUntil("nothing is in flight", () => mesh.inFlight()["a"] === 0);
    const { begun, succeeded, cancelled } = mesh.upstream().stats;
    expect(begun).toBe(succeeded + cancelled);
  },
);

test("open gRPC calls still complete after their client is closed", async () => {
  const { a, mesh, client } = await oneServer();
  const answer = client.say("hold");
  await waitUntil("it arrived", () => a.heldCount === 1);
  client.client.close();
  expect(mesh.inFlight()).toEqual({ a: 1 });
  a.release();
  expect(await answer).toBe("a");
  expect(mesh.inFlight()).toEqual({ a: 0 });
});

test("no call remains in flight after its server is killed", async () => {
  const { a, mesh, client } = await oneServer();
  const answers = Array.from({ length: 3 }, () => client.say("hold"));
  const stream = client.serverStream("hold");
  const ended = new Promise((resolve) => stream.on("error", resolve));
  stream.resume();
  await waitUntil("all arrived", () => a.heldCount === 4);
  expect(mesh.inFlight()).toEqual({ a: 4 });
  a.kill();
  for (const answer of await Promise.all(answers)) expect(answer).toMatch(/^14:/);
  await ended;
  expect(mesh.inFlight()).toEqual({ a: 0 });
  expect(await client.say()).toMatch(
    /^14: no connection to any endpoint of default\/orders: connect ECONNREFUSED .*; check that/,
  );
});

test("a gRPC call avoids an endpoint that starts draining while the call waits for credentials", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh();
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const client = new EchoClient("weir:orders");
  await waitUntil("both answer", async () => {
    return Object.keys(await client.tally(2)).length === 2;
  });
  const fetches: (() => void)[] = [];
  const slow = CallCredentials.createFromMetadataGenerator((_options, done) => {
    fetches.push(() => done(null, new Metadata()));
  });
  const answers = [client.say("hello", { slow }), client.say("hello", { slow })];
  await waitUntil("both wait for credentials", () => fetches.length === 2);
  await waitUntil("neither counts", () => mesh.upstream().stats.inFlight === 0);
  mesh.setEndpoints([
    endpointForServer(a),
    endpointForServer(b, { state: "draining", revision: 1 }),
  ]);
  const before = b.callCount;
  for (const fetched of fetches.splice(0)) fetched();
  // The call that was assigned to endpoint b is reassigned, and fetches its credentials again.
  await waitUntil("one waits again", () => fetches.length === 1);
  for (const fetched of fetches.splice(0)) fetched();
  expect(await Promise.all(answers)).toEqual(["a", "a"]);
  expect(b.callCount).toBe(before);
  expect(mesh.inFlight()).toEqual({ a: 0, b: 0 });
});
