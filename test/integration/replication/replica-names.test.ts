import { createServer, type Socket } from "node:net";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { STREAM_OPEN_TIMEOUT_MS } from "../../../src/client/connection-loop.ts";
import { EndpointWatch } from "../../../src/client/endpoint-watch.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { ChannelAccess } from "../../../src/shared/grpc/client/channel-access.ts";
import { systemNameResolver } from "../../../src/shared/network/host-lookup.ts";
import type { NameResolver } from "../../../src/shared/network/name-resolver.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { FakeLog } from "../../support/client/fake-streams.ts";
import { EMPTY_ENDPOINT_CACHE } from "../../support/client/watches-nothing.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aSecureServer } from "../../support/identity/secure-server.ts";
import { aControlPlaneServer } from "../../support/mesh/mesh.ts";

const TOKEN = "0123456789abcdef0123";

let clock: FakeClock;

beforeEach(() => {
  clock = new FakeClock();
});

/** Starts an EndpointWatch without subscriptions, which connects to the control plane at `name`. */
function startWatchAt(name: string, resolver: NameResolver, access?: ChannelAccess): EndpointWatch {
  const random = () => 0;
  const watch = new EndpointWatch({
    source: grpcWatchSource(access),
    replicas: new ReplicaList([name], random),
    resolver,
    hello: { agentId: "a", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" },
    services: EMPTY_ENDPOINT_CACHE,
    clock,
    random,
    log: new FakeLog(),
  });
  onTestFinished(() => watch.stop());
  watch.start();
  return watch;
}

const portOf = (address: string) => address.slice(address.lastIndexOf(":") + 1);

/** Starts a server that accepts connections but never responds. @returns the accepted sockets */
async function aFrozenServer(host: string, port: string): Promise<Socket[]> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    socket.resume();
    sockets.push(socket);
  });
  await serveLocally(server, { host, port: Number(port) });
  return sockets;
}

test.runIf(IS_LINUX)(
  "if a name resolves to a frozen and a live replica, the watch reaches the live replica after 5 s",
  async () => {
    const { address } = await aControlPlaneServer();
    const port = portOf(address);
    const sockets = await aFrozenServer("127.0.0.2", port);
    const resolver = { addresses: async () => ["127.0.0.2", "127.0.0.1"] };
    const watch = startWatchAt(`weir.internal:${port}`, resolver);
    await waitUntil("the frozen connection", () => sockets.length === 1);
    clock.advance(STREAM_OPEN_TIMEOUT_MS);
    clock.advance(1);
    await waitUntil("the welcome", () => watch.state.isConnected);
    expect(watch.state.address).toBe(`weir.internal:${port}`);
  },
);

test.runIf(IS_LINUX)(
  "if a name resolves to a dead and a live replica, the watch reaches the live replica immediately",
  async () => {
    const { address } = await aControlPlaneServer();
    const port = portOf(address);
    const resolver = { addresses: async () => ["127.0.0.3", "127.0.0.1"] };
    const watch = startWatchAt(`weir.internal:${port}`, resolver);
    await waitUntil("the failure", () => watch.state.problem.includes("ECONNREFUSED"));
    clock.advance(1);
    await waitUntil("the welcome", () => watch.state.isConnected);
  },
);

test("a watch retries name resolution if the resolver is down at startup", async () => {
  const { address } = await aControlPlaneServer();
  let isDown = true;
  const resolver = {
    addresses: async () => {
      if (isDown) throw new Error("getaddrinfo EAI_AGAIN weir.internal");
      return ["127.0.0.1"];
    },
  };
  const watch = startWatchAt(`weir.internal:${portOf(address)}`, resolver);
  await waitUntil("the failure", () => watch.state.problem.includes("EAI_AGAIN"));
  isDown = false;
  clock.advance(1);
  await waitUntil("the welcome", () => watch.state.isConnected);
});

test("a replica's certificate is verified against the host name, not the resolved address", async () => {
  const ca = new TestCa(scratchFolder());
  const { address } = await aSecureServer({ tls: ca.issue({ names: "DNS:weir.internal" }) });
  const port = portOf(address);
  const access = openControlPlaneAccess({ ca: ca.path }, systemClock, quietLog);
  const resolver = { addresses: async () => ["127.0.0.1"] };
  const right = startWatchAt(`weir.internal:${port}`, resolver, access);
  await waitUntil("the welcome", () => right.state.isConnected);
  const wrong = startWatchAt(`other.internal:${port}`, resolver, access);
  await waitUntil("the failure", () => wrong.state.problem !== "");
  expect(wrong.state.isConnected).toBe(false);
});

test("a watch reaches an IPv4-only server as localhost through the system resolver", async () => {
  const { address } = await aControlPlaneServer();
  const watch = startWatchAt(`localhost:${portOf(address)}`, systemNameResolver);
  await waitUntil("the welcome", () => {
    clock.advance(250);
    return watch.state.isConnected;
  });
});

test("a watch connects when a name resolves only to an IPv6 address", async () => {
  const { address } = await aControlPlaneServer({ listen: "[::1]:0" });
  const resolver = { addresses: async () => ["::1"] };
  const watch = startWatchAt(`weir.internal:${portOf(address)}`, resolver);
  await waitUntil("the welcome", () => watch.state.isConnected);
});

test.each([
  { what: "without a token", settings: {}, isUsed: true },
  { what: "with a token in plaintext", settings: { token: TOKEN }, isUsed: false },
  { what: "with a public CA", settings: { token: TOKEN, ca: "system" }, isUsed: false },
  {
    what: "with a public CA and a fixed name",
    settings: { token: TOKEN, ca: "system", serverName: "weir.example" },
    isUsed: true,
  },
  { what: "with the operators' CA", settings: { token: TOKEN, ca: "own" }, isUsed: true },
])(
  "a client that connects $what uses the replica addresses that servers announce (expected: $isUsed)",
  ({ settings, isUsed }) => {
    const ca = settings.ca === "own" ? new TestCa(scratchFolder()).path : settings.ca;
    const access = openControlPlaneAccess({ ...settings, ca }, systemClock, quietLog);
    expect(access.usesListedReplicas).toBe(isUsed);
  },
);
