import { createServer, type Socket } from "node:net";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { RegistrationResult } from "../../../src/client/attach-source.ts";
import { STREAM_OPEN_TIMEOUT_MS } from "../../../src/client/connection-loop.ts";
import { EndpointWatch } from "../../../src/client/endpoint-watch.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { grpcAttachSource } from "../../../src/client/grpc/attach-client.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import type { WatchStream } from "../../../src/client/watch-source.ts";
import { EndpointSet } from "../../../src/discovery/core/endpoint-set.ts";
import type { ServiceUpdate, WatchUpdate } from "../../../src/discovery/core/update.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../../src/shared/core/names.ts";
import type { StreamEnd } from "../../../src/shared/grpc/stream-end.ts";
import { destinationAt, FakeLog } from "../../support/client/fake-streams.ts";
import { EMPTY_ENDPOINT_CACHE } from "../../support/client/watches-nothing.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

/** Opens a Watch stream that acknowledges every update and records all events. */
function watched(address: string, agentId = "agent-1") {
  const updates: WatchUpdate[] = [];
  const refusals: string[] = [];
  const ends: StreamEnd[] = [];
  let epoch: number | undefined;
  const hello = { agentId, isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" };
  const stream: WatchStream = grpcWatchSource().open(destinationAt(address), hello, {
    welcome: (welcome) => {
      epoch = welcome.epoch;
    },
    update: (update) => {
      updates.push(update);
      const { type, namespace, service, version } = update;
      const chunk = type === "endpoints" ? update.chunk : 0;
      const nonce = { type, namespace, service, version, chunk };
      stream.acknowledge([{ nonce, rejected: [], digestMismatch: false, held: false }]);
    },
    heartbeat: () => undefined,
    refused: (services, reason) => {
      refusals.push(`${services.length} from ${services[0]?.service}: ${reason}`);
    },
    drain: () => undefined,
    end: (end) => ends.push(end),
  });
  onTestFinished(() => stream.close());
  return { stream, updates, refusals, ends, epoch: () => epoch };
}

function attached(address: string) {
  const results: RegistrationResult[] = [];
  let isWelcome = false;
  const session = grpcAttachSource().open(
    destinationAt(address),
    { clientId: "c", softwareVersion: "1" },
    {
      welcome: () => {
        isWelcome = true;
      },
      registered: (_requestId, answers) => results.push(...answers),
      deregistered: () => undefined,
      beat: () => undefined,
      notice: () => undefined,
      drain: () => undefined,
      end: () => undefined,
    },
  );
  onTestFinished(() => session.close());
  return { session, results, isWelcome: () => isWelcome };
}

function registration(i: number, port = 8_080) {
  return {
    instance: {
      namespace: "default",
      service: "orders",
      id: `orders-${i}` as InstanceId,
      address: { kind: "ip" as const, value: "127.0.0.1" },
      ports: [{ name: "http", port, protocol: "http1" as const }],
      weight: 100,
      priority: 0,
      locality: NO_LOCALITY,
      metadata: NO_METADATA,
      health: "healthy" as const,
      registrationId: `process-${i}` as RegistrationId,
      generation: 1,
      leaseMs: 15_000,
    },
    defaults: { protocol: "http1" as const, policy: "peak_ewma" },
    leaseToken: new Uint8Array(),
  };
}

test("5,000 instances register in batches, and reach a watcher in chunks with a matching digest", async () => {
  const { grpcAddress } = await aRunningServer();
  const { session, results, isWelcome } = attached(grpcAddress);
  await waitUntil("the welcome", isWelcome);
  for (let batch = 0; batch < 5; batch++) {
    session.register(
      batch,
      Array.from({ length: 1_000 }, (_, i) => registration(batch * 1_000 + i)),
    );
  }
  await waitUntil("the results", () => results.length === 5_000);
  expect(results.every(({ kind }) => kind === "accepted")).toBe(true);
  const { stream, updates, epoch } = watched(grpcAddress);
  stream.subscribe(false, [{ namespace: "default", service: "orders", resume: undefined }]);
  await waitUntil("the last chunk", () =>
    updates.some((update) => update.type === "endpoints" && update.isLastChunk),
  );
  const set = new EndpointSet();
  const applied = updates.flatMap((update) =>
    update.type === "endpoints" ? [set.apply(update, epoch() ?? 0)] : [],
  );
  expect(applied.length).toBeGreaterThan(1);
  expect(applied.at(-1)).toMatchObject({ outcome: "applied", digestMismatch: false });
  expect(set.endpoints()).toHaveLength(5_000);
  const [record] = updates.filter((update): update is ServiceUpdate => update.type === "service");
  expect(record?.defaults).toEqual({ protocol: "http1", policy: "peak_ewma" });
});

test("subscriptions above the limit are rejected with a reason, and the stream stays open", async () => {
  const { grpcAddress } = await aRunningServer({ settleAfter: "10m" });
  const { stream, refusals, updates, ends } = watched(grpcAddress);
  // Until the server settles, a stream that subscribes to all services also keeps every named subscription. A few
  // messages therefore reach the limit.
  stream.subscribe(true, []);
  const name = (i: number) => ({ namespace: "default", service: `s-${i}`, resume: undefined });
  for (let i = 0; i <= 10_000; i += 1_000) {
    stream.subscribe(
      false,
      Array.from({ length: 1_000 }, (_, n) => name(i + n)),
    );
  }
  await waitUntil("the refusal", () => refusals.length > 0);
  expect(refusals).toEqual([
    "1000 from s-10000: a stream may subscribe to 10000 services; subscribe to all instead",
  ]);
  const answered = () => new Set(updates.map(({ service }) => service)).size;
  await waitUntil("answers to the others", () => answered() >= 10_000, { timeoutMs: 150_000 });
  expect(answered()).toBe(10_000);
  expect(ends).toEqual([]);
}, 180_000);

test("an invalid instance in a batch is rejected with a reason, and the others are registered", async () => {
  const { grpcAddress } = await aRunningServer();
  const { session, results, isWelcome } = attached(grpcAddress);
  await waitUntil("the welcome", isWelcome);
  session.register(1, [registration(1), registration(2, 99_999)]);
  await waitUntil("the results", () => results.length === 2);
  const [accepted, refused] = results;
  expect(accepted).toMatchObject({ kind: "accepted", registrationId: "process-1", generation: 1 });
  expect(refused).toMatchObject({ kind: "refused", code: 3, reason: "INVALID_ARGUMENT" });
});

test("a stream that the server refuses ends once, with the server's reason", async () => {
  const { grpcAddress } = await aRunningServer();
  const { ends } = watched(grpcAddress, "not an id!");
  await waitUntil("the end", () => ends.length > 0);
  expect(ends).toMatchObject([{ code: 3, reason: "INVALID_ARGUMENT" }]);
});

test("a Watch stream to a closed port ends with UNAVAILABLE", async () => {
  const { ends } = watched("127.0.0.1:1");
  await waitUntil("the end", () => ends.length > 0);
  expect(ends.map(({ code }) => code)).toEqual([14]);
});

test("a Watch stream ends with status OK after the client says that it is leaving", async () => {
  const { grpcAddress } = await aRunningServer();
  const { stream, ends, epoch } = watched(grpcAddress);
  await waitUntil("the welcome", () => epoch() !== undefined);
  stream.goodbye();
  await waitUntil("the end", () => ends.length > 0);
  expect(ends.map(({ code }) => code)).toEqual([0]);
});

test("a watcher fails over from a frozen server after 5 s, and closes the frozen connection", async () => {
  const { grpcAddress } = await aRunningServer();
  const sockets: Socket[] = [];
  const frozen = createServer((socket) => {
    // The socket must be read in order to notice that the client has closed it.
    socket.resume();
    sockets.push(socket);
  });
  const { port } = await serveLocally(frozen);
  const clock = new FakeClock();
  // The first two random numbers order the replica addresses, so the frozen server is tried first.
  const numbers = [0, 1];
  const random = () => numbers.shift() ?? 0;
  const watch = new EndpointWatch({
    source: grpcWatchSource(),
    replicas: new ReplicaList([`127.0.0.1:${port}`, grpcAddress], random),
    hello: { agentId: "a", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" },
    services: EMPTY_ENDPOINT_CACHE,
    clock,
    random,
    log: new FakeLog(),
  });
  watch.start();
  await waitUntil("the connection", () => sockets.length === 1);
  expect(watch.state.isConnected).toBe(false);
  clock.advance(STREAM_OPEN_TIMEOUT_MS);
  clock.advance(1);
  await waitUntil("the other server's welcome", () => watch.state.isConnected);
  expect(watch.state.address).toBe(grpcAddress);
  await waitUntil("the frozen connection's end", () =>
    sockets.every((socket) => socket.readableEnded || socket.destroyed),
  );
  await watch.stop();
});

test("an agent stays listed as disconnected after its stream breaks, but not after it leaves cleanly", async () => {
  const { grpcAddress } = await aRunningServer();
  const api = connectApi(grpcAddress);
  onTestFinished(() => api.close());
  const cut = watched(grpcAddress, "cut");
  const polite = watched(grpcAddress, "polite");
  const orders = { namespace: "default", service: "orders", resume: undefined };
  for (const { stream } of [cut, polite]) stream.subscribe(false, [orders]);
  const agents = async () =>
    (await api.admin.listAgents({})).agents.map(({ id, state }) => `${id} ${state}`);
  await waitUntil("both", async () => {
    return (await agents()).join() === "cut synced,polite synced";
  });
  cut.stream.close();
  polite.stream.goodbye();
  await waitUntil("both to be gone", async () => !(await agents()).join().includes("synced"));
  expect(await agents()).toEqual(["cut disconnected"]);
});
