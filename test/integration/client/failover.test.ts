import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import type { InstanceListing } from "../../../src/api/control-plane-api.ts";
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import { STREAM_OPEN_TIMEOUT_MS } from "../../../src/client/connection-loop.ts";
import { EndpointWatch } from "../../../src/client/endpoint-watch.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { ReplicaAddress } from "../../../src/shared/grpc/client/destination.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { startGrpcServer } from "../../../src/shared/grpc/server/server.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { openListenerSecurity } from "../../../src/shared/listener/open-listener-security.ts";
import { REBALANCE_WINDOW_MS } from "../../../src/shared/streams/stream-turnover.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { EMPTY_ENDPOINT_CACHE } from "../../support/client/watches-nothing.ts";
import { aControlPlane, quietLog } from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** A control plane process that can be killed and restarted at the same address. */
async function aServerProcess(replicaId: string) {
  const address = `127.0.0.1:${await freePort()}`;
  const admin = `127.0.0.1:${await freePort()}`;
  const args = ["server", "--listen", address, "--admin", admin, "--replica-id", replicaId];
  const start = async () => {
    const process = new WeirProcess([...args, "--settle-after", "0s"]);
    await waitUntil(`${replicaId} at ${address}`, () => isUp(address));
    return process;
  };
  return { replicaId, address, start };
}

async function isUp(address: string): Promise<boolean> {
  const api = connectApi(address);
  try {
    await api.admin.getStatus({});
    return true;
  } catch {
    return false;
  } finally {
    api.close();
  }
}

async function instancesAt(address: string): Promise<InstanceListing[]> {
  const api = connectApi(address);
  try {
    return (
      await api.registry.listInstances({
        namespace: "default",
        service: "orders",
        metadata: new Map(),
      })
    ).instances;
  } catch {
    return [];
  } finally {
    api.close();
  }
}

const shown = (listings: readonly InstanceListing[]) =>
  listings.map(({ instance: { id, registrationId, generation } }) => ({
    id,
    registrationId,
    generation,
  }));

test("a client keeps its registration id when it fails over to another replica", async () => {
  const planes = [await aServerProcess("r1"), await aServerProcess("r2")];
  const processes = await Promise.all(planes.map(({ start }) => start()));
  const addresses = planes.map(({ address }) => address);
  const mesh = await aMesh("", { controlPlane: addresses });
  await mesh.register({ service: "orders", id: "mine", port: 8_080 });
  const held = await Promise.all(addresses.map(instancesAt));
  const first = held.findIndex((listings) => listings.length === 1);
  const before = shown(held[first] ?? []);
  expect(before).toMatchObject([{ id: "mine", generation: 1 }]);
  const other = addresses[1 - first] ?? "";

  await processes[first]?.end("SIGKILL");
  await waitUntil("the other replica's registration", async () => {
    return (await instancesAt(other)).length === 1;
  });
  const moved = before.map((listing) => ({ ...listing, generation: 2 }));
  expect(shown(await instancesAt(other))).toEqual(moved);

  await planes[first]?.start();
  // New registrations use the replica that holds the session.
  await mesh.register({ service: "orders", id: "next", port: 8_081 });
  expect(shown(await instancesAt(other))).toMatchObject([...moved, { id: "next", generation: 1 }]);
  expect(await instancesAt(addresses[first] ?? "")).toEqual([]);
});

test("an agent connects to the next replica after 5 s if the first replica is frozen", async () => {
  const [frozen, live] = [await aServerProcess("r1"), await aServerProcess("r2")];
  const [stopped] = await Promise.all([frozen.start(), live.start()]);
  stopped.child.kill("SIGSTOP");
  const clock = new FakeClock();
  // Makes the agent try the replicas in the listed order.
  const random = () => 0;
  const watch = new EndpointWatch({
    source: grpcWatchSource(),
    replicas: new ReplicaList([frozen.address, live.address], random),
    hello: { agentId: "a", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" },
    services: EMPTY_ENDPOINT_CACHE,
    clock,
    random,
    log: quietLog,
  });
  onTestFinished(() => watch.stop());
  watch.start();
  clock.advance(STREAM_OPEN_TIMEOUT_MS - 1);
  expect(watch.state).toMatchObject({ isConnected: false, problem: "" });
  clock.advance(1);
  expect(watch.state.problem).toBe("no answer within 5 s");
  clock.advance(1);
  await waitUntil("the other one's welcome", () => watch.state.isConnected);
  expect(watch.state).toMatchObject({ address: live.address, replicaId: "r2" });
});

test("the library fails over to a second control plane without losing a request", async () => {
  const { port } = await aServer((_request, response) => response.end("served"));
  const servers = [
    await aControlPlaneServer({ replicaId: "r1" }),
    await aControlPlaneServer({ replicaId: "r2" }),
  ];
  for (const { address } of servers) await registerEndpoint(address, "orders-1", port);
  const addresses = servers.map(({ address }) => address);
  const mesh = await aMesh("", { controlPlane: addresses, subscribe: ["orders"] });
  expect(await (await mesh.fetch("http://orders.weir/")).text()).toBe("served");
  const moved = once(mesh, "connected");
  const answers: Promise<number>[] = [];
  const stopped = serverOf(servers, await serversWithAgents(addresses)).stop();
  for (let i = 0; i < 50; i++) {
    answers.push(mesh.fetch("http://orders.weir/").then(({ status }) => status));
  }
  await stopped;
  await moved;
  expect(await serversWithAgents(addresses)).toHaveLength(1);
  expect(new Set(await Promise.all(answers))).toEqual(new Set([200]));
});

test("the library fails over to a replica whose address it learned only from the stopped server", async () => {
  const told = `127.0.0.1:${await freePort()}`;
  const second = await aControlPlaneServer({ listen: told, replicaId: "r2" });
  const first = await aControlPlaneServer({ replicaId: "r1", advertise: told });
  const mesh = await aMesh(first.address);
  const connected = once(mesh, "connected");
  await first.stop();
  expect((await connected)[0]).toEqual({ address: told, replicaId: "r2" });
  await second.stop();
});

test("rebalancing can move a client to a new replica that is not in the client's settings", async () => {
  const clock = new FakeClock();
  const peers: ReplicaAddress[] = [];
  const plane = aControlPlane(clock, { peers: () => peers });
  const services = weirGrpcServices({ ...plane.access, health: new HealthRegistry() });
  const security = openListenerSecurity({ tls: {} }, systemClock, quietLog);
  const first = await startGrpcServer("127.0.0.1:0", services, {
    admission: new AdmissionQueues(),
    security,
  });
  onTestFinished(async () => {
    security.stop();
    await first.stop();
  });
  const mesh = await aMesh(first.address);
  await mesh.register({ service: "orders", id: "mine", port: 8_080 });
  const connected = once(mesh, "connected");

  const second = await aControlPlaneServer({ replicaId: "joined" });
  peers.push({ replicaId: "cp", address: first.address });
  peers.push({ replicaId: "joined", address: second.address });
  // A stream that has just opened is not moved.
  clock.advance(2_000);
  for (const kind of ["watch", "attach"] as const)
    expect(plane.turnover.move(kind, ["joined"]).asked).toBe(1);
  for (let ms = 0; ms <= REBALANCE_WINDOW_MS; ms += 1_000) clock.advance(1_000);

  expect((await connected)[0]).toEqual({ address: second.address, replicaId: "joined" });
  await waitUntil("the registration's move", async () => {
    return (await instancesAt(second.address)).length === 1;
  });
  expect(shown(await instancesAt(second.address))).toMatchObject([{ id: "mine", generation: 2 }]);
});

/** Returns the addresses of the servers that have a connected agent. */
async function serversWithAgents(addresses: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const address of addresses) {
    const api = connectApi(address);
    try {
      const { agents } = await api.admin.listAgents({});
      if (agents.some(({ state }) => state !== "disconnected")) found.push(address);
    } catch {
      // Ignore a server that has stopped.
    } finally {
      api.close();
    }
  }
  return found;
}

function serverOf<Server extends { readonly address: string }>(
  servers: readonly Server[],
  [address]: readonly string[],
): Server {
  const server = servers.find((candidate) => candidate.address === address);
  if (server === undefined) throw new Error("no server has an agent");
  return server;
}
