import { expect, test } from "vitest";
import { natsStatusOf } from "./nats-status.ts";
import type { PeerReport } from "./peer-report.ts";
import {
  assessRedundancy,
  desiredBucketCopies,
  findDamagedCopy,
  type RedundancyInputs,
} from "./redundancy.ts";

const HEALTHY: PeerReport = { openPorts: [], natsReason: "", unreachable: [] };

/** Builds a healthy cluster with one replica per letter of `machines`. Equal letters share a machine. */
function cluster(machines: string, change: Partial<RedundancyInputs> = {}): RedundancyInputs {
  const ids = [..."abcdefg".slice(0, machines.length)];
  return {
    natsMembers: ids.map((id, i) => ({
      replicaId: id,
      holder: id,
      publicKey: id,
      sealed: "",
      nats: { name: id, pin: "", address: `${machines[i]}:7400` },
    })),
    aliveIds: ids,
    announced: new Map(ids.map((id, i) => [id, `${machines[i]}:7400`])),
    reports: new Map(ids.map((id) => [id, HEALTHY])),
    founder: "a",
    hasMoved: true,
    problem: "",
    groups: [{ size: ids.length, current: ids }],
    ...change,
  };
}

const reports = (all: Record<string, PeerReport>) => new Map(Object.entries(all));
const misses = (...addresses: string[]): PeerReport => ({
  ...HEALTHY,
  unreachable: addresses.map((address) => ({
    holder: address.charAt(0),
    address,
    reason: "timeout",
  })),
});

test.each([
  ["abc", 1],
  ["abcd", 1],
  ["abcde", 2],
  ["aabcd", 1],
  ["aaabc", 0],
])(
  "a cluster with one replica per letter in %s (same letter, same machine) tolerates %i machine failures",
  (machines, toleratedFailures) => {
    expect(assessRedundancy(cluster(machines))).toMatchObject({
      toleratedFailures,
      survivesLoss: toleratedFailures > 0,
      faults: [],
    });
  },
);

test("five replicas tolerate only one failure if a bucket has only three copies", () => {
  const groups = [
    { size: 5, current: [..."abcde"] },
    { size: 3, current: [..."abc"] },
  ];
  expect(assessRedundancy(cluster("abcde", { groups })).toleratedFailures).toBe(1);
});

test.each<[string, RedundancyInputs]>([
  ["it has 2 of 3 replicas", cluster("ab")],
  ["no heartbeat of c", cluster("abc", { aliveIds: ["a", "b"] })],
  [
    "check of c has not succeeded",
    cluster("abc", { reports: reports({ a: HEALTHY, b: HEALTHY }) }),
  ],
  ["has not moved", cluster("abc", { hasMoved: false })],
  [
    "data (no meta leader)",
    cluster("abc", {
      groups: undefined,
      reports: reports({ a: HEALTHY, b: HEALTHY, c: { ...HEALTHY, natsReason: "no meta leader" } }),
    }),
  ],
  ["the NATS server of c", cluster("abc", { groups: [{ size: 3, current: ["a", "b"] }] })],
  ["still counts a server", cluster("abc", { groups: [{ size: 4, current: [..."abc"] }] })],
  ["share a machine", cluster("abb")],
  [
    "replica c is unreachable at c:7403 from b (timeout); allow TCP port 7403",
    cluster("abc", { reports: reports({ a: HEALTHY, b: misses("c:7403"), c: HEALTHY }) }),
  ],
  [
    "full; free space",
    cluster("abc", {
      reports: reports({
        a: misses("c:7402"),
        b: HEALTHY,
        c: { ...HEALTHY, fault: { description: "full", fix: "free space" } },
      }),
    }),
  ],
])(
  "the redundancy check reports that a cluster cannot survive a failure, with the reason: %s",
  (reason, situation) => {
    expect(assessRedundancy(situation)).toMatchObject({
      survivesLoss: false,
      reason: expect.stringContaining(reason),
    });
  },
);

test("if a replica's port is open but unresponsive, the suggested fix names overload as the cause", () => {
  const unreachable = [{ holder: "c", address: "c:7400", reason: "no response", isPortOpen: true }];
  const situation = cluster("abc", { reports: reports({ a: { ...HEALTHY, unreachable } }) });
  expect(assessRedundancy(situation).faults[0]?.fix).toContain("c is overloaded");
});

test("a wrong clock is blamed on the replica that disagrees with the majority, even if it is the local replica", () => {
  const at = (clockOffsetMs: number) => ({ ...HEALTHY, clockOffsetMs });
  const situation = cluster("abc", {
    reports: reports({ a: at(0), b: at(-3_600_000), c: at(-3_600_020) }),
  });
  expect(assessRedundancy(situation).faults).toMatchObject([
    { description: "the clock of replica a differs from its peers by 1h" },
  ]);
});

test("a full disk is reported as a fault even before a NATS write fails", () => {
  const facts = {
    replicaId: "b",
    address: "b:7400",
    health: [],
    startFailure: undefined,
    recordFailure: undefined,
  };
  const faultWith = (freeBytes: number) =>
    natsStatusOf({ ...facts, phase: "clustered", freeBytes }).fault?.description;
  expect([faultWith(0), faultWith(1e9)]).toEqual(["the disk of replica b is full", undefined]);
});

test("the suggested fix for an unreachable replica depends on whether the cluster has a quorum", () => {
  const fixFor = (change: Partial<RedundancyInputs>) =>
    assessRedundancy(cluster("abc", change)).faults[0]?.fix;
  const oneLost = { aliveIds: ["a", "b"], reports: reports({ a: misses("c:7400"), b: HEALTHY }) };
  expect(fixFor(oneLost)).toContain("weir token revoke replica/c");
  expect(fixFor({ ...oneLost, groups: undefined })).toBe("start c or repair its network");
  expect(fixFor({ ...oneLost, hasMoved: false, founder: "c" })).toContain("--alone");
  const twoLost = { aliveIds: ["a"], reports: reports({ a: misses("b:7400", "c:7400") }) };
  expect(fixFor({ ...twoLost, groups: undefined })).toContain("--alone");
});

test.each([
  [3, 3, "abc", 3],
  [5, 5, "abcde", 5],
  [7, 7, "abcdef", 5],
  [4, 4, "abd", undefined],
  [4, 5, "abcde", undefined],
  [2, 2, "ab", undefined],
])(
  "with %i replicas, %i servers known to JetStream and the servers %s up to date, the desired bucket copies are %s",
  (members, size, current, copies) => {
    expect(desiredBucketCopies(members, { size, current: [...current] })).toBe(copies);
  },
);

test.each([
  ["9@20 15@20 15@20", "0"],
  ["15@20 15@20 15@20", undefined],
  ["14@19 15@20 15@20", undefined],
  ["9@20 9@20 15@20", undefined],
  ["9@20 15@20", undefined],
])(
  "of the stream copies %s (message count@last revision), the damaged copy has the index %s",
  (text, name) => {
    const copies = text.split(" ").map((one, i) => {
      const [messages = 0, lastRevision = 0] = one.split("@").map(Number);
      return { name: String(i), messages, lastRevision };
    });
    expect(findDamagedCopy(copies)).toBe(name);
  },
);

test.each([
  [{ b: "x:7400" }, /^wait, /],
  [{ b: "x:7400", c: "y:7400" }, /^give b its former address back.*--alone/],
])("replicas with the new addresses %o are not reported as blocked by a firewall", (moved, fix) => {
  const announced = new Map(Object.entries(moved));
  const unreachable = misses(...Object.keys(moved).map((id) => `${id}:7400`));
  const { faults } = assessRedundancy(
    cluster("abc", { announced, reports: reports({ a: unreachable }) }),
  );
  expect(faults).toHaveLength(announced.size);
  expect(faults[0]?.description).toContain("has moved from b:7400 to x:7400");
  expect(faults[0]?.fix).toMatch(fix);
});
