import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { ControlPlaneApi } from "../../../src/api/control-plane-api.ts";
import type { RunningServer } from "../../../src/apps/control-plane/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { LeaderLeaseStore } from "../../../src/shared/nats/leadership.ts";
import { createNatsLeaseStore } from "../../../src/shared/nats/lease-cell.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { freeAddress } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer, type NatsServerProcess } from "../../support/replication/nats-server.ts";

/** The minimal NATS permissions that a replica needs, including those for the leader bucket. */
const PERMISSIONS = `authorization { users: [ { user: weir, password: secret, permissions: {
  subscribe: { allow: ["weir.test.>"] }
  publish: { allow: [
    "weir.test.>", "$KV.weir-test-policies.>", "$JS.FC.>", "$JS.API.INFO"
    "$JS.API.STREAM.CREATE.KV_weir-test-policies", "$JS.API.STREAM.INFO.KV_weir-test-policies"
    "$JS.API.STREAM.MSG.GET.KV_weir-test-policies", "$JS.API.CONSUMER.>"
    "$KV.weir-test-leader.>"
    "$JS.API.STREAM.CREATE.KV_weir-test-leader"
    "$JS.API.STREAM.INFO.KV_weir-test-leader"
    "$JS.API.STREAM.MSG.GET.KV_weir-test-leader"
  ] }
} } ] }`;

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

/** Starts NATS with restricted permissions. @returns a URL that includes the user's credentials */
async function restrictedNatsUrl(): Promise<string> {
  const { port } = await startNatsServer({ hasJetStream: true, config: PERMISSIONS });
  return `nats://weir:secret@127.0.0.1:${port}`;
}

interface Replica {
  readonly server: RunningServer;
  readonly api: ControlPlaneApi;
  /** Returns the leader's id as this replica sees it. */
  leader(): Promise<string>;
}

async function aReplica(replicaId: string, nats: string): Promise<Replica> {
  const listen = await freeAddress();
  const server = await aRunningServer({ listen, replicaId, nats, cluster: "test" });
  const api = connectApi(server.grpcAddress);
  onTestFinished(() => api.close());
  return { server, api, leader: async () => (await api.admin.listMembers({})).leader };
}

async function isLeaderByStats({ server }: Replica): Promise<boolean> {
  const response = await fetch(`http://${server.adminAddress}/metrics`);
  return (await response.text()).includes("weir_cluster_leader 1\n");
}

/** Opens the leader lease cell as an observer that does not compete for the lease. */
function cellOf(nats: string): LeaderLeaseStore {
  const cell = createNatsLeaseStore({
    servers: [nats],
    name: "test",
    inboxPrefix: "weir.test.inbox",
    clock: systemClock,
    random: Math.random,
    bucket: "weir-test-leader",
    job: "policies",
    replicas: 1,
  });
  onTestFinished(() => cell.close());
  return cell;
}

describe.skipIf(findNatsServer() === undefined)("the replicas of a cluster", () => {
  test("replicas agree on a leader, and a stopping leader releases the lease", async () => {
    const nats = await restrictedNatsUrl();
    const one = await aReplica("one", nats);
    const two = await aReplica("two", nats);
    const first = await waitUntil("both name one leader", async () => {
      const [a, b] = [await one.leader(), await two.leader()];
      return a !== "" && a === b ? a : undefined;
    });
    const [led, other] = first === "one" ? [one, two] : [two, one];
    expect(await isLeaderByStats(led)).toBe(true);
    expect(await isLeaderByStats(other)).toBe(false);
    const cell = cellOf(nats);
    const held = await waitUntil("the cell is read", () => cell.read().catch(() => undefined));
    expect(held.value).toBe(first);
    await led.server.stop();
    expect((await cell.read())?.value).not.toBe(first);
    const second = first === "one" ? "two" : "one";
    await waitUntil("the other one leads", async () => (await other.leader()) === second);
    expect(await isLeaderByStats(other)).toBe(true);
  });

  test("replicas keep running without a leader while JetStream is disabled", async () => {
    const { url }: NatsServerProcess = await startNatsServer();
    const one = await aReplica("one", url);
    const two = await aReplica("two", url);
    await waitUntil("they see each other", async () => {
      const { members, isSynced } = await one.api.admin.listMembers({});
      return members.length === 2 && isSynced;
    });
    expect([await one.leader(), await two.leader()]).toEqual(["", ""]);
    await two.server.stop();
  });
});
