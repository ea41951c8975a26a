import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import type { WatchStream } from "../../../src/client/watch-source.ts";
import type { ResourceAck, WatchUpdate } from "../../../src/discovery/core/update.ts";
import type { Instance, ServiceDefaults } from "../../../src/shared/core/instance.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../../src/shared/core/names.ts";
import { destinationAt } from "../../support/client/fake-streams.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";
import { WEIR_VERSION } from "../../support/programs/version.ts";
import { runWeirCheck } from "../../support/programs/weir-check.ts";
import { anInstance } from "../../support/registry/builders.ts";

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

async function aServer(listen = "127.0.0.1:0") {
  return aRunningServer({ listen }, WEIR_VERSION);
}

function anApi(address: string) {
  const api = connectApi(address);
  onTestFinished(() => api.close());
  return {
    ...api,
    /** Registers an instance, with a five-minute lease by default. */
    put: (
      of: Partial<Omit<Instance, "id">> & { id: string },
      defaults?: Partial<ServiceDefaults>,
    ) =>
      api.registry.register({
        instance: anInstance({
          leaseMs: 300_000,
          registrationId: "" as RegistrationId,
          generation: 0,
          ...of,
        }),
        defaults: defaults && { protocol: "http1", policy: "", ...defaults },
        leaseToken: new Uint8Array(),
      }),
  };
}

/** Starts a fake agent that acknowledges updates as `answer` specifies. For `undefined`, it sends no acknowledgement. */
function aWatcher(
  address: string,
  agentId: string,
  answer: (update: WatchUpdate) => Partial<ResourceAck> | undefined,
  softwareVersion = WEIR_VERSION,
): WatchStream {
  const hello = { agentId, isDataPlane: true, locality: NO_LOCALITY, softwareVersion };
  const stream: WatchStream = grpcWatchSource().open(destinationAt(address), hello, {
    welcome: () =>
      stream.subscribe(false, [{ namespace: "default", service: "orders", resume: undefined }]),
    update: (update) => {
      const part = answer(update);
      if (part === undefined) return;
      const { type, namespace, service, version } = update;
      const chunk = type === "endpoints" ? update.chunk : 0;
      const nonce = { type, namespace, service, version, chunk };
      stream.acknowledge([{ nonce, rejected: [], digestMismatch: false, held: false, ...part }]);
    },
    heartbeat: () => undefined,
    drain: () => undefined,
    end: () => undefined,
  });
  onTestFinished(() => stream.close());
  return stream;
}

/** Starts an agent with the same version as the server. */
function agentOf(controlPlane: string, fileText: string, stateDir = scratchFolder()) {
  return anAgent(controlPlane, fileText, { stateDir }, WEIR_VERSION);
}

test("weir check exits with 0 for a healthy mesh with an agent", async () => {
  const { grpcAddress } = await aServer();
  const api = anApi(grpcAddress);
  await api.put({ id: "a" });
  await api.put({ id: "b" });
  const { adminAddress } = await agentOf(grpcAddress, "subscribe: [orders]");
  // The server shares this process. If the set-up blocks the event loop, the server reports that for 20 s.
  await waitUntil(async () => {
    const run = await runWeirCheck(
      "--server",
      grpcAddress,
      "--agent",
      adminAddress,
      "--wait",
      "10s",
    );
    expect(run.ids).toEqual([]);
    expect(run.exit).toBe(0);
  });
});

test("weir check reports services with conflicting defaults, one instance, only backups, zero weight or no endpoints", async () => {
  const { grpcAddress } = await aServer();
  const api = anApi(grpcAddress);
  await api.put({ service: "mixed", id: "m-1" }, { policy: "round_robin" });
  await api.put({ service: "mixed", id: "m-2" }, { policy: "random" });
  await api.put({ service: "magic", id: "g-1" }, { policy: "round_robbin" });
  await api.put({ service: "backup", id: "b-1", priority: 1 });
  await api.put({ service: "light", id: "l-1", weight: 0 });
  await api.put({ service: "sick", id: "s-1", health: "unhealthy" });
  await api.put({ service: "last", id: "e-1" });
  const lease = { namespace: "default", service: "last", instanceId: "e-1", registrationId: "" };
  await api.registry.drain({ lease, deadlineMs: 0 });
  const left = { service: "left", id: "x-1" };
  await api.put(left);
  await api.registry.deregister({ lease: { ...lease, service: "left", instanceId: "x-1" } });
  const run = await runWeirCheck("--server", grpcAddress);
  expect(run.exit).toBe(1);
  expect(run.of("conflicting-defaults")).toMatch(
    /^mixed \| .*\(m-1: http1\/round_robin; m-2: http1\/random\)\. The defaults in effect are http1\/round_robin/,
  );
  expect(run.of("unknown-policy")).toMatch(/^magic .*policy: round_robin }/);
  expect(run.of("backups-only")).toMatch(/^backup /);
  expect(run.of("no-weight")).toMatch(/^light /);
  expect(run.of("service-without-endpoints")).toMatch(/^sick .*s-1/);
  expect(run.of("last-endpoint-draining")).toMatch(/^last .*weir undrain last e-1 --server/);
  expect(run.of("service-empty")).toMatch(/^left /);
  expect(run.of("single-instance")).toContain("magic");
  expect(run.ids).toContain("no-agents");
});

test("weir check reports that lease expiry is suspended when all instances stop sending heartbeats", async () => {
  const { grpcAddress } = await aServer();
  const api = anApi(grpcAddress);
  // Register concurrently: an instance registered a second earlier would expire before the others count as silent.
  const fleet = ["a", "b", "c", "d"].map((id, i) => {
    const ports = [{ name: "http", port: 8_080 + i, protocol: "http1" as const }];
    return api.put({ id, ports, leaseMs: 3_000 });
  });
  await Promise.all(fleet);
  await waitUntil("expiry to freeze", async () => {
    const { instances } = await api.registry.listInstances({
      namespace: "default",
      service: "orders",
      metadata: new Map(),
    });
    return instances.every(({ state }) => state === "suspect");
  });
  const run = await runWeirCheck("--server", grpcAddress);
  expect(run.exit).toBe(1);
  expect(run.of("expiry-frozen")).toContain(`weir evict orders a --server ${grpcAddress}`);
  expect(run.of("all-suspect")).toMatch(
    /^orders .*4 instances and none is sending heartbeats: a, b, c and 1 more/,
  );
  expect(run.of("lease-overdue")).toContain("overdue for 4 of 4 instances");
});

test("weir check reports agents that are failing, lagging, duplicated, outdated or disconnected", async () => {
  const { grpcAddress } = await aServer();
  const api = anApi(grpcAddress);
  await api.put({ id: "a" });
  const rejected = [{ id: "a" as InstanceId, reason: "port 99999 does not exist" }];
  aWatcher(grpcAddress, "picky", () => ({ rejected }) as unknown as Partial<ResourceAck>);
  aWatcher(grpcAddress, "mute", () => undefined);
  aWatcher(grpcAddress, "twin", () => ({}));
  aWatcher(grpcAddress, "twin", () => ({}));
  aWatcher(grpcAddress, "old", () => ({}), "0.0.9");
  const lost = aWatcher(grpcAddress, "lost", () => ({}));
  await waitUntil(
    "all to be there",
    async () => (await api.admin.listAgents({})).agents.length === 6,
  );
  await waitUntil("the mute one to be late", async () => {
    const mute = (await api.admin.listAgents({})).agents.find(({ id }) => id === "mute");
    return mute !== undefined && mute.lagMs > 5_000;
  });
  lost.close();
  await waitUntil("the lost one to be missed", async () => {
    return (await api.admin.listAgents({})).agents.some(({ state }) => state === "disconnected");
  });
  const run = await runWeirCheck("--server", grpcAddress);
  expect(run.exit).toBe(1);
  expect(run.of("agent-rejects")).toMatch(/^agent picky .*port 99999 does not exist/);
  expect(run.of("agent-stale")).toMatch(/^agent mute /);
  expect(run.of("agent-id-twice")).toMatch(/^agent twin .*2 agents use the id twin/);
  expect(run.of("agent-disconnected")).toMatch(/^agent lost /);
  expect(run.of("version-skew")).toMatch(/^agent old \| Version 0\.0\.9/);
});

test("weir check reports an agent that has no control plane and no endpoint data", async () => {
  const { grpcAddress } = await aServer();
  const { adminAddress } = await agentOf("127.0.0.1:1", "subscribe: [orders]");
  const run = await runWeirCheck("--server", grpcAddress, "--agent", adminAddress);
  expect(run.of("agent-not-ready")).toContain("nothing is known of default/orders");
  expect(run.of("agent-control-plane-lost")).toContain("weir check --server 127.0.0.1:1");
});

test("weir check reports an agent that serves saved endpoints", async () => {
  const server = await aServer();
  const api = anApi(server.grpcAddress);
  await api.put({ id: "a" });
  const stateDir = scratchFolder();
  const fileText = "subscribe: [orders]";
  const first = await agentOf(server.grpcAddress, fileText, stateDir);
  await waitUntil("orders to be known", async () => {
    const run = await fetch(`http://${first.adminAddress}/ready`);
    return run.status === 200;
  });
  await first.stop();
  await server.stop();
  const second = await agentOf(server.grpcAddress, fileText, stateDir);
  const run = await runWeirCheck("--server", server.grpcAddress, "--agent", second.adminAddress);
  expect(run.of("agent-serves-saved")).toContain("default/orders");
  expect(run.ids).not.toContain("agent-not-ready");
});

test("weir check reports an agent whose instance was superseded by another agent", async () => {
  const { grpcAddress } = await aServer();
  const fileText = "instances: [{ service: orders, id: o-1, port: 9, probe: { none: true } }]";
  const older = await agentOf(grpcAddress, fileText);
  const state = async (): Promise<string> =>
    await (await fetch(`http://${older.adminAddress}/instances`)).text();
  await waitUntil("the older to be there", async () => (await state()).includes('"registered"'));
  await agentOf(grpcAddress, fileText);
  await waitUntil("the older to be told", async () => (await state()).includes('"superseded"'));
  const run = await runWeirCheck("--server", grpcAddress, "--agent", older.adminAddress);
  expect(run.of("agent-instance-not-registered")).toContain("superseded");
});

test("weir check reports an agent whose instance fails its probe", async () => {
  const { grpcAddress, adminAddress: program } = await aServer();
  const port = program.split(":")[1];
  const probe = "{ http: /no-such-page, interval: 50ms }";
  const { adminAddress } = await agentOf(
    grpcAddress,
    `instances: [{ service: orders, id: o-1, port: ${port}, probe: ${probe} }]`,
  );
  await waitUntil("the instance to be registered", async () => {
    const page = await fetch(`http://${adminAddress}/instances`);
    return (await page.text()).includes('"registered"');
  });
  const run = await runWeirCheck("--server", grpcAddress, "--agent", adminAddress);
  expect(run.of("agent-instance-unhealthy")).toMatch(/default\/orders.* health check fails/);
  expect(run.of("service-without-endpoints")).toContain("o-1");
});

test("weir check reports that an agent requires a token", async () => {
  const { grpcAddress } = await aServer();
  const token = join(scratchFolder(), "token");
  writeFileSync(token, "a-token-that-is-long-enough-0123456789\n", { mode: 0o600 });
  const { adminAddress } = await agentOf(grpcAddress, `tokenFile: ${token}`);
  const run = await runWeirCheck("--server", grpcAddress, "--agent", adminAddress);
  expect(run.of("agent-asks-token")).toContain(`http://${adminAddress}/endpoints`);
  expect(run.ids).not.toContain("agent-unreachable");
});

test("weir check reports that the agent given with --agent is unreachable", async () => {
  const { grpcAddress } = await aServer();
  const agent = `127.0.0.1:${await freePort()}`;
  const run = await runWeirCheck("--server", grpcAddress, "--agent", agent);
  expect(run.exit).toBe(1);
  expect(run.of("agent-unreachable")).toContain(`weir agent --admin ${agent}`);
});
