import { expect, onTestFinished, test } from "vitest";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { NO_SUMS } from "../../../src/replication/core/differences.ts";
import { PullScheduler } from "../../../src/replication/core/pull-scheduler.ts";
import { PullSlots } from "../../../src/replication/core/pull-slots.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { PROPERTY_SEED } from "../../support/harness/property-seed.ts";
import { aLeaseKey } from "../../support/registry/builders.ts";
import { FakeBus } from "../../support/replication/fake-bus.ts";
import { FakeCluster } from "../../support/replication/fake-cluster.ts";
import { patchMember } from "../breaks.ts";

const NAMES = ["a", "b", "c"];
const FLEET = 3_000;
const RETENTION_MS = 60_000;

/** A replacement is two changes of about 100 bytes, which each of the two other replicas may have lost. */
const BYTES_PER_LOST_REPLACEMENT = 600;

/** Two comparisons of each replica with each peer, whose checksums take 8 KiB. */
const BYTES_OF_CHECKSUMS = 2 * 6 * 9_000;

const FAULTS: Record<string, (network: FakeCluster["network"]) => () => void> = {
  "an outage of NATS": (network) => {
    network.outage();
    return () => network.restore();
  },
  "a lost connection": (network) => {
    network.disconnect("a");
    return () => network.connect("a");
  },
  "a link that fails in one direction": (network) => {
    network.cut(["a"], ["b"]);
    return () => network.calm();
  },
  "a lossy network": (network) => {
    network.everyLink({ dropShare: 0.2, delayMs: [20, 60] });
    return () => network.calm();
  },
  "a distant NATS server": (network) => {
    network.everyLink({ delayMs: [80, 90] });
    return () => network.calm();
  },
};

/** Counts the bytes of all requests between replicas, and of their answers. */
function countRequests() {
  const count = { bytes: 0 };
  const { request } = FakeBus.prototype;
  onTestFinished(
    patchMember(FakeBus.prototype, "request", async function (this: FakeBus, subject, payload, ms) {
      if (this.state.isConnected) count.bytes += payload.length;
      const answer = await request.call(this, subject, payload, ms);
      count.bytes += answer.length;
      return answer;
    }),
  );
  return count;
}

const idsAt = ({ replica }: ControlPlane) =>
  [...replica.registry.services.values()].flatMap(({ records }) =>
    [...records.values()].map(({ id }) => id),
  );

/** Replaces instances during a fault, in a cluster that has already forgotten removals. */
async function repairAfter(fault: string, seed: number) {
  const random = seededRandom(seed);
  const cluster = new FakeCluster();
  const planes = NAMES.map((name) => cluster.replica(name, name, { retentionMs: RETENTION_MS }));
  const living: { id: string; at: ControlPlane }[] = [];
  let made = 0;
  const add = () => {
    const one = { id: `i-${made++}`, at: planes[Math.floor(random() * 3)] as ControlPlane };
    one.at.replica.register(aRegisterInput({ id: one.id, leaseMs: 300_000 }));
    living.push(one);
  };
  const churn = async (seconds: number, perSecond: number) => {
    for (let n = 0; n < seconds * perSecond; n++) {
      add();
      for (const { id, at } of living.splice(Math.floor(random() * FLEET), 1))
        void at.replica.deregister(aLeaseKey(id)).catch(() => undefined);
      await cluster.pass(1_000 / perSecond, 50);
    }
    return seconds * perSecond;
  };
  await cluster.pass(4_000, 250);
  while (made < FLEET) add();
  await churn(75 + Math.floor(random() * 30), 2);
  const requests = countRequests();
  const mend = FAULTS[fault]?.(cluster.network);
  const lostCount = await churn(2 + Math.floor(random() * 12), 20);
  mend?.();
  await churn(15, 20);
  await cluster.pass(3_000, 50);
  const expected = living.map(({ id }) => id).sort();
  for (const plane of planes) expect(idsAt(plane).sort()).toEqual(expected);
  return {
    bytes: requests.bytes,
    allowed: BYTES_OF_CHECKSUMS + lostCount * BYTES_PER_LOST_REPLACEMENT,
  };
}

test.each(Object.keys(FAULTS))("the repair after %s costs what was lost [full]", async (fault) => {
  const { bytes, allowed } = await repairAfter(fault, PROPERTY_SEED);
  expect(bytes).toBeLessThan(allowed);
});

test("a planted repair that fetches the whole state exceeds the bound [full]", async () => {
  const { tick } = PullScheduler.prototype;
  const everything = { kind: "differences", sums: NO_SUMS, narrowing: undefined } as const;
  onTestFinished(
    patchMember(PullScheduler.prototype, "tick", function (this: PullScheduler, ...args) {
      return tick
        .apply(this, args)
        .map((one) => (one.want.kind === "changes" ? { ...one, want: everything } : one));
    }),
  );
  const { bytes, allowed } = await repairAfter("an outage of NATS", PROPERTY_SEED);
  expect(bytes).toBeGreaterThan(2 * allowed);
});

test("a running pull asks for its timer again when more work is scheduled", () => {
  const wakes: number[] = [];
  const pulls = new PullScheduler(seededRandom(1), new PullSlots(), (ms) => wakes.push(ms), 1);
  const origin = { replicaId: "b", epoch: 1 };
  const want = { kind: "changes", afterSeq: 0 } as const;
  const request = { type: "pull-request", origin, requester: "a", want } as const;
  pulls.schedulePull("changes", 0);
  expect(pulls.tick(0, () => ({ isLoad: false, begin: () => request }))).toHaveLength(1);
  // The timer fires while the peer is silent, so no tick follows and sets the next one.
  wakes.length = 0;
  pulls.schedulePull("changes", 5_000);
  expect(wakes).toEqual([2_000]);
});
