import { beforeEach, expect, test } from "vitest";
import {
  aBusSummary,
  aClusterMember,
  aClusterSummary,
} from "../../../test/support/check/cluster.ts";
import { anAgent } from "../../../test/support/check/facts.ts";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";
import { FakeControlPlaneApi } from "../../../test/support/cli/fake-control-plane-api.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

/** Splits each output line into cells, regardless of column widths. */
function lines(): string[][] {
  return cli.out.split("\n").map((line) => line.split(/ {2,}/));
}

test("`weir members` reports that a server without a cluster runs alone", async () => {
  expect(await cli.run("members")).toBe(0);
  expect(cli.said).toBe(
    "this control plane runs alone; `weir init --cluster` or --nats makes it the first of a cluster\n",
  );
  expect(cli.out).toBe("");
});

test("`weir members` prints one line per replica, starting with the queried replica", async () => {
  const silent = aClusterMember({
    id: "three",
    state: "suspect",
    silentMs: 7_000,
    lag: 3,
    digest: "behind",
  });
  const [self, other] = aClusterSummary().members;
  if (self === undefined || other === undefined) throw new Error("there are two");
  cli.api.cluster = aClusterSummary({ members: [self, other, silent] });
  expect(await cli.run("members")).toBe(0);
  const [, one, two, three, ...rest] = lines();
  expect(one?.slice(0, 2)).toEqual(["one (self)", "ALIVE"]);
  expect(one?.at(-1)).toBe("leader");
  expect(two?.join("|")).toBe("two|ALIVE|7|40|0|agrees|+3ms|12|400ms ago|10.0.0.2:7400|1.0.0|-");
  expect(three?.slice(1, 6)).toEqual(["SUSPECT", "7", "40", "3", "behind"]);
  expect(rest.flat()).toEqual([
    "cluster weir: in sync",
    "NATS connected to nats://10.0.0.9:4222 (n1) for 3m, rtt 0.4ms, 0 reconnects, 0 dropped",
    "",
  ]);
});

test("`weir members` lists replica and NATS problems", async () => {
  const denied = [{ operation: "publish", subject: "weir.a.b", fix: "allow it" } as const];
  const bus = aBusSummary({
    isConnected: false,
    rttMs: undefined,
    lastProblem: "no answer",
    denied,
  });
  const sick = aClusterMember({
    isSettled: false,
    isIsolated: true,
    isPulling: true,
    futureDatedCount: 2,
  });
  cli.api.cluster = aClusterSummary({
    members: [sick],
    bus,
    isSynced: false,
    garbageCount: 1,
    identity: "duplicate",
    orphanCount: 3,
    unownedCount: 1,
  });
  await cli.run("members");
  expect(cli.out).toContain("not settled, isolated, pulling, 2 dated in the future");
  expect(cli.out).toContain("cluster weir: not in sync; 1 unreadable message");
  expect(cli.out).toContain("3 instances of dead replicas; 1 taken over by this replica");
  expect(cli.out).toContain("NATS not connected (nats://10.0.0.9:4222) for 3m");
  expect(cli.out).toContain("last problem: no answer");
  expect(cli.out).toContain("NATS does not allow to publish weir.a.b: allow it");
  expect(cli.out).toContain("another process runs with this replica's id");
});

test("`weir members -o json` prints the same fields as the table", async () => {
  cli.api.cluster = aClusterSummary();
  await cli.run("members -o json");
  expect(JSON.parse(cli.out)).toMatchObject({
    apiVersion: "weir/v1",
    cluster: "weir",
    members: [
      { id: "one", isSelf: true },
      { id: "two", state: "ALIVE", lag: 0, digest: "agrees", clockOffsetMs: 3 },
    ],
    bus: { isConnected: true, rttMs: 0.4 },
    isSynced: true,
    leader: "one",
  });
});

test("`weir agents` hints that other replicas may have more agents", async () => {
  cli.api.cluster = aClusterSummary();
  cli.api.agents = [anAgent({ state: "stale", versionsBehind: 4, lagMs: 2_000 })];
  expect(await cli.run("agents")).toBe(0);
  expect(cli.out).toMatch(/web-1 .*STALE .* 4 +2s .* one /);
  expect(cli.said).toBe("1 other replica may have more: weir agents --all-replicas\n");
  expect(cli.connected).toHaveLength(1);
});

test("`weir agents --all-replicas` merges the replicas' agents, and reports each unreachable replica", async () => {
  const gone = aClusterMember({ id: "gone", state: "dead" });
  const mute = aClusterMember({ id: "mute", address: "" });
  const closed = aClusterMember({ id: "closed", address: "10.0.0.3:7400" });
  cli.api.cluster = aClusterSummary({
    members: [...aClusterSummary().members, gone, mute, closed],
  });
  cli.api.agents = [anAgent()];
  const two = new FakeControlPlaneApi();
  two.agents = [anAgent({ id: "web-2", replicaId: "two" })];
  const three = new FakeControlPlaneApi();
  three.failure = new MeshError("UNREACHABLE", "no answer; start one with `weir server`");
  cli.others.set("10.0.0.2:7400", two).set("10.0.0.3:7400", three);
  expect(await cli.run("agents --all-replicas -o json")).toBe(1);
  expect(JSON.parse(cli.out)).toMatchObject({
    agents: [
      { id: "web-1", replicaId: "one" },
      { id: "web-2", replicaId: "two" },
    ],
  });
  expect(cli.said).toContain("agents of mute are not listed: it does not advertise an address");
  expect(cli.said).toContain("agents of closed are not listed: no answer");
  expect(cli.said).toContain("port-forward pod/closed 7400");
  expect(cli.said).not.toMatch(/gone|weir server/);
  expect(two.isClosed).toBe(true);
});

test("`weir members` lists incompatible replicas, and features that some replicas do not support yet", async () => {
  const waiting = [{ capability: "x", replicaIds: ["two"], message: "x waits for two" }];
  cli.api.cluster = aClusterSummary({
    waiting,
    strays: [{ replicaId: "o\u001bld", protocolVersion: 1 }],
  });
  expect(await cli.run("members")).toBe(0);
  expect(cli.out).toContain("\nx waits for two\n");
  expect(cli.out).toMatch(/\nthe replica "o\\\w+ld" speaks version 1 .* another --cluster\n/);
});
