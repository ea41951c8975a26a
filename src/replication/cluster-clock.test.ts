import { expect, test } from "vitest";
import { quietLog } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aHeartbeat } from "../../test/support/replication/replication.ts";
import { clusterClock } from "./cluster-clock.ts";
import { ClusterMembers } from "./cluster-members.ts";

const HOUR_MS = 3_600_000;

test("the cluster clock does not jump when the local clock is corrected by an hour", () => {
  const clock = new FakeClock();
  clock.wallStepMs = -HOUR_MS;
  const trueMs = () => clock.wallMs() - clock.wallStepMs;
  const self = { replicaId: "a", epoch: 1 };
  const members = new ClusterMembers(self, clock, quietLog);
  const beat = () => {
    for (const replicaId of ["b", "c"]) {
      members.heard(aHeartbeat(replicaId, 1, { wallMs: trueMs() }));
    }
  };
  beat();
  const shared = clusterClock(clock, () => members.clockOffsetsMs);
  expect(shared.wallMs()).toBe(trueMs());
  clock.wallStepMs = 0;
  for (let i = 0; i < 30; i++) {
    clock.advance(100);
    expect(shared.wallMs()).toBe(trueMs());
    if (i % 10 === 9) beat();
  }
  expect(members.clockOffsetsMs).toEqual([0, 0]);
});
