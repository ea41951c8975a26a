import { expect, test, vi } from "vitest";
import { quietLog } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { FakeBusNetwork } from "../../../../test/support/replication/fake-bus-network.ts";
import { EMPTY_STATUS } from "../../../shared/core/status-report.ts";
import { DropCounter, REPLICA_DROPS } from "../../../shared/log/drop-counter.ts";
import { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import { StatusReports } from "./status-reports.ts";

const aReport = (sequence: number, saveError: string) => ({ ...EMPTY_STATUS, sequence, saveError });

function aCluster() {
  const [clock, warn] = [new FakeClock(), vi.fn()];
  const network = new FakeBusNetwork({ clock, random: seededRandom(1) });
  const replicas: StatusReports[] = [];
  const join = (replicaId: string) => {
    const peers = { bus: network.join(replicaId), subjects: new ClusterSubjects("test") };
    const reports = new StatusReports({
      replicaId,
      clock,
      drops: new DropCounter({ ...quietLog, warn }, clock, REPLICA_DROPS),
      peers,
    });
    reports.start();
    replicas.push(reports);
    return reports;
  };
  const errorsAfter = (ms: number) => {
    clock.advance(ms);
    return replicas.map((one) =>
      one
        .all()
        .map(({ report }) => report.saveError)
        .join(),
    );
  };
  return { a: join("a"), b: join("b"), join, errorsAfter, warn };
}

test("a status stays at every replica while its stream is open, and reaches a replica that starts later", () => {
  const { a, join, errorsAfter } = aCluster();
  a.open("web", "run").report(aReport(1, "full"));
  expect(errorsAfter(600_000)).toEqual(["full", "full"]);
  join("c");
  expect(errorsAfter(6_000)).toEqual(["full", "full", "full"]);
});

test.each([
  [true, ""],
  [false, "full"],
])(
  "after a stream closes (on purpose: %s), its status is %j until it expires",
  (isGoodbye, left) => {
    const { a, errorsAfter } = aCluster();
    const inbox = a.open("web", "run");
    inbox.report(aReport(1, "full"));
    expect(errorsAfter(2_000)).toEqual(["full", "full"]);
    inbox.closed(isGoodbye);
    expect(errorsAfter(2_000)).toEqual([left, left]);
    expect(errorsAfter(30_000)).toEqual(["", ""]);
  },
);

test("an agent's previous stream can neither replace nor remove its current status", () => {
  const { a, b, errorsAfter } = aCluster();
  const previous = a.open("web", "run");
  previous.report(aReport(1, "old"));
  b.open("web", "run").report(aReport(2, "new"));
  expect(errorsAfter(2_000)).toEqual(["new", "new"]);
  previous.closed(true);
  expect(errorsAfter(60_000)).toEqual(["new", "new"]);
});

test("reports beyond the memory limit are dropped with one warning", () => {
  const { a, warn } = aCluster();
  for (let i = 0; i < 40; i++) a.open(`web-${i}`, "run").report(aReport(1, "x".repeat(2 ** 20)));
  expect(a.all().length).toBe(31);
  expect(warn).toHaveBeenCalledOnce();
});
