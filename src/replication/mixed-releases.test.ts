import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  quietLog,
} from "../../test/support/control-plane/control-plane.ts";
import { sendOtherReleaseHeartbeats } from "../../test/support/replication/other-release.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { metricsText } from "../../test/support/telemetry/metrics-text.ts";
import { serverMetrics } from "../apps/control-plane/admin/metrics.ts";
import { AlarmSenderElection } from "../apps/control-plane/alarms/sending-replica.ts";
import { GATED_CAPABILITIES, REPLICA_CAPABILITIES } from "../shared/core/capabilities.ts";
import { RETIRED_AFTER_MS } from "./core/feature-gate.ts";

function start(pair: ReplicaPair, replicaId: string) {
  const lines: string[] = [];
  const note = (_: object, line: string) => void lines.push(line);
  const log = { ...quietLog, info: note, warn: note };
  const cluster = pair.join(replicaId);
  const plane = aControlPlane(pair.clock, { replicaId, log, cluster, settleAfterMs: 3_000 });
  const waitsFor = () => plane.admin.cluster()?.waiting.map(({ replicaIds }) => replicaIds.join());
  return { plane, lines, waitsFor };
}

const each = (ids: string) => GATED_CAPABILITIES.map(() => ids);

test("new features stay disabled while a replica may not know all its peers", async () => {
  const pair = new ReplicaPair();
  const one = start(pair, "one");
  start(pair, "two");
  expect(one.waitsFor()).toEqual(each(""));
  await pair.pass(3_000);
  expect(one.waitsFor()).toEqual([]);
  expect(one.plane.admin.cluster()?.members[1]?.capabilities).toEqual(REPLICA_CAPABILITIES);
  pair.network.partition(["one"], ["two"]);
  await pair.pass(8_000);
  expect(one.waitsFor()).toEqual(each(""));
});

test("a new feature stays disabled until an older replica is upgraded", async () => {
  const pair = new ReplicaPair();
  const one = start(pair, "one");
  const stop = sendOtherReleaseHeartbeats(pair, "old");
  await pair.pass(5_000);
  expect(one.waitsFor()).toEqual(each("old"));
  expect(one.lines.filter((line) => /mesh-access.* waits .*: old$/.test(line))).toHaveLength(1);
  stop();
  start(pair, "old");
  await pair.pass(3_000);
  expect(one.waitsFor()).toEqual([]);
  expect(one.lines).toContain("all replicas have mesh-access");
});

test("a feature is disabled only if another replica lacks the capability that the feature needs, and unknown capabilities disable nothing", async () => {
  const pair = new ReplicaPair();
  const { plane } = start(pair, "one");
  const capabilities = [...REPLICA_CAPABILITIES.slice(1), "of-a-later-release", "not\na name"];
  sendOtherReleaseHeartbeats(pair, "other", { capabilities });
  await pair.pass(3_000);
  const cluster = plane.admin.cluster();
  expect(cluster?.waiting.map(({ capability }) => capability)).toEqual([REPLICA_CAPABILITIES[0]]);
  expect(cluster?.members[1]?.capabilities).toEqual(capabilities.slice(0, -1));
});

test("a new feature stays disabled for 10 minutes after an older replica stops [full]", async () => {
  const pair = new ReplicaPair();
  const one = start(pair, "one");
  start(pair, "two");
  const stop = sendOtherReleaseHeartbeats(pair, "old");
  await pair.pass(3_000);
  stop();
  await pair.pass(RETIRED_AFTER_MS - 5_000);
  expect(one.waitsFor()).toEqual(each("old"));
  await pair.pass(10_000);
  expect(one.waitsFor()).toEqual([]);
});

test.each([1, 3])(
  "an incompatible replica with protocol %i disrupts neither the cluster nor a rolling restart",
  async (protocolVersion) => {
    const pair = new ReplicaPair();
    const one = start(pair, "one");
    const two = start(pair, "two");
    await pair.pass(5_000);
    sendOtherReleaseHeartbeats(pair, "stray", { protocolVersion });
    two.plane.replica.register(aRegisterInput({ id: "a", leaseMs: 300_000 }));
    two.plane.replica.publish();
    const stopped = one.plane.stop();
    await pair.pass(2_000);
    await stopped;
    const again = start(pair, "one");
    await pair.pass(6_000);
    for (const { plane, lines, waitsFor } of [again, two]) {
      expect(plane.admin.status()).toMatchObject({
        isSettled: true,
        instanceCount: 1,
        degraded: [],
      });
      expect(plane.admin.cluster()?.strays).toEqual([{ replicaId: "stray", protocolVersion }]);
      expect(waitsFor()).toEqual([]);
      expect(lines.filter((line) => line.includes('"stray" speaks version'))).toHaveLength(1);
      expect(metricsText(serverMetrics(plane, plane.admin.status()))).toContain(
        "weir_cluster_strays 1\n",
      );
    }
  },
);

test("replicas that start beside a cluster with an incompatible protocol do not settle until that cluster is gone", async () => {
  const pair = new ReplicaPair();
  const stop = sendOtherReleaseHeartbeats(pair, "old", { protocolVersion: 1 });
  const planes = [start(pair, "one").plane, start(pair, "two").plane];
  const settled = () => planes.map(({ discovery }) => discovery.isSettled);
  await pair.pass(40_000);
  expect(settled()).toEqual([false, false]);
  stop();
  await pair.pass(10_000);
  expect(settled()).toEqual([false, false]);
  await pair.pass(7_000);
  expect(settled()).toEqual([true, true]);
});

test("alarms are still sent while an incompatible replica holds the leader lease", async () => {
  const pair = new ReplicaPair();
  const { plane } = start(pair, "one");
  sendOtherReleaseHeartbeats(pair, "stray", { protocolVersion: 1 });
  const sender = new AlarmSenderElection(pair.clock, { leader: "stray", term: () => undefined });
  await pair.pass(61_000);
  expect(sender.shouldSend(plane.admin.cluster())).toBe(true);
});
