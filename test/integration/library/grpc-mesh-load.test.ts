import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { endpointForServer, FakeChannelMesh } from "../../support/mesh/channel-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";

/** Makes calls continuously in 16 concurrent loops. */
function startCalls() {
  const client = new EchoClient("weir:orders");
  const load = startLoadLoop({ pauseMs: 0, lanes: 16 }, () => client.say());
  return {
    /** Waits until the server `name` has answered `more` additional calls. */
    until(name: string, more: number) {
      const from = load.answers.length;
      const count = () => load.answers.slice(from).filter((answer) => answer === name).length;
      return waitUntil(`${name} answers`, () => count() >= more);
    },
    /** @returns the distinct answers, sorted */
    end: async () => [...new Set(await load.finish())].sort(),
  };
}

test("no call fails under load while instances are drained, killed and restarted one at a time", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const mesh = new FakeChannelMesh("least_request");
  mesh.open();
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b)]);
  const load = startCalls();
  await load.until("a", 50);
  await load.until("b", 50);
  mesh.setEndpoints([
    endpointForServer(a, { state: "draining", revision: 1 }),
    endpointForServer(b),
  ]);
  await waitUntil("a is idle", () => mesh.idle.includes("a"));
  a.kill();
  await load.until("b", 50);
  mesh.setEndpoints([endpointForServer(b)]);
  const [a2] = await startGrpcEchoServers("a");
  mesh.setEndpoints([endpointForServer(a2, { process: "a-2" }), endpointForServer(b)]);
  await load.until("a", 50);
  mesh.setEndpoints([
    endpointForServer(a2, { process: "a-2" }),
    endpointForServer(b, { state: "draining", revision: 1 }),
  ]);
  await waitUntil("b is idle", () => mesh.idle.includes("b"));
  b.kill();
  await load.until("a", 50);
  expect(await load.end()).toEqual(["a", "b"]);
  expect(mesh.upstream().stats).toMatchObject({ inFlight: 0, failed: 0 });
});

test("retryable calls do not fail under load when an instance is killed without a drain", async () => {
  const [a, b, c] = await startGrpcEchoServers("a", "b", "c");
  const mesh = new FakeChannelMesh("peak_ewma");
  mesh.open("default", { retryUnavailable: true });
  mesh.setEndpoints([endpointForServer(a), endpointForServer(b), endpointForServer(c)]);
  const load = startCalls();
  await load.until("a", 50);
  b.kill();
  await load.until("a", 50);
  mesh.setEndpoints([endpointForServer(a), endpointForServer(c)]);
  await load.until("a", 50);
  expect(await load.end()).toEqual(["a", "b", "c"]);
  expect(mesh.upstream().stats.inFlight).toBe(0);
});
