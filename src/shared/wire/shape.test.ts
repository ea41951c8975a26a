import { expect, test } from "vitest";
import { ListMembersResponse, Member } from "../../gen/weir/v1/admin.ts";
import {
  CLUSTER_MESSAGE,
  type ClusterSummary,
  STANDALONE_CLUSTER_SUMMARY,
} from "../../replication/cluster-status.ts";

const flags = {
  isSelf: true,
  isPulling: false,
  isSettled: true,
  isIsolated: false,
  isLeaving: true,
};
const counts = {
  instanceCount: 4,
  quarantinedCount: 5,
  mismatchCount: 6,
  gapCount: 7,
  futureDatedCount: 8,
};
const cluster: ClusterSummary = {
  ...STANDALONE_CLUSTER_SUMMARY,
  name: "prod",
  identity: "fenced",
  members: [
    {
      id: "one",
      address: "cp:7400",
      softwareVersion: "1",
      capabilities: ["a"],
      state: "suspect",
      digest: "behind",
      epoch: 2 ** 50,
      sequence: 2,
      lag: 3,
      clockOffsetMs: -1_500.5,
      silentMs: 8,
      ...flags,
      ...counts,
    },
  ],
};

test("a cluster summary is encoded with the proto field names, and decodes to the same value", () => {
  const sent = ListMembersResponse.decode(
    ListMembersResponse.encode(CLUSTER_MESSAGE.write(cluster)).finish(),
  );
  expect(sent).toMatchObject({
    cluster: "prod",
    members: [
      {
        self: true,
        state: 2,
        epoch: 2n ** 50n,
        clockOffset: { seconds: -1n, nanos: -500_500_000 },
      },
    ],
  });
  expect(CLUSTER_MESSAGE.read(sent)).toEqual(cluster);
});

test("an unrecognized enum value decodes as unknown, and an omitted duration as 0", () => {
  const member = { ...Member.decode(new Uint8Array()), state: 99 as never };
  const [read] = CLUSTER_MESSAGE.read({
    ...CLUSTER_MESSAGE.write(STANDALONE_CLUSTER_SUMMARY),
    members: [member],
  }).members;
  expect(read).toMatchObject({ state: "unknown", digest: "unknown", silentMs: 0 });
});
