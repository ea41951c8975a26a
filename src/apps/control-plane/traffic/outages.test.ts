import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import { ReportBatcher } from "../../../telemetry/core/report-batcher.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import { trafficCodec } from "../../../telemetry/wire/traffic.ts";
import type { ControlPlane } from "../start.ts";

const ORDERS = serviceKey("default", "orders");
const SECOND = aTrafficReport({ endpoints: [{ succeeded: 20 }] });

/** Returns the chart of the last seconds with one character for each: `#` is 20 requests, and `?` is a gap. */
function chartOf({ traffic }: ControlPlane, seconds: number): string {
  const points = traffic.of(ORDERS)?.fine.points(traffic.clock.nowMs()) ?? [];
  const symbols = points.map(({ perSecond }) => (perSecond === 20 ? "#" : `${perSecond ?? "?"}`));
  return symbols.slice(-seconds).join("");
}

function aMesh() {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  plane.replica.register(aRegisterInput({ leaseMs: 300_000 }));
  const { session } = new TestAgent(plane, "web").watch();
  const seen = { observed: 0, heard: 0, rates: [] as number[] };
  const countOf = ({ endpoints }: ServiceTraffic): number => endpoints[0]?.succeeded ?? 0;
  plane.traffic.store.observers.add((one) => (seen.observed += countOf(one)));
  plane.traffic.listen({
    needsInstancesOf: () => false,
    reported: (one) => (seen.heard += countOf(one)),
  });
  const run = (seconds: number): void => {
    for (let i = 0; i < seconds; i++) {
      session.reportTraffic([SECOND], clock.nowMs());
      clock.advance(1_000);
      const figures = plane.traffic.of(ORDERS)?.figures(clock.nowMs());
      seen.rates.push(figures?.requests?.perSecond ?? 0, figures?.traffic.perSecond ?? 0);
    }
  };
  const total = (): number | undefined => plane.traffic.of(ORDERS)?.totals.outcomes.success;
  return { clock, plane, session, seen, run, total };
}

function expectSteady(rates: readonly number[]): void {
  expect(Math.min(...rates)).toBeGreaterThanOrEqual(15);
  expect(Math.max(...rates)).toBeLessThanOrEqual(23);
}

test("the requests of a disconnected agent count in the metrics, and leave a gap everywhere else", () => {
  const { clock, plane, session, seen, run, total } = aMesh();
  const batcher = new ReportBatcher();
  run(5);
  for (let i = 0; i < 10; i++, clock.advance(1_000)) batcher.keep([SECOND], clock.nowMs());
  session.reportTraffic(batcher.pass([], clock.nowMs()));
  run(5);
  expect(chartOf(plane, 18)).toMatch(/^#{2,}\?{10,13}#{3,}$/);
  expect([total(), seen.observed, seen.heard]).toEqual([400, 200, 200]);
  expectSteady(seen.rates);
});

test("reports that the network has held up cause no spike", () => {
  const { clock, plane, session, seen, run, total } = aMesh();
  run(5);
  clock.advance(10_000);
  for (let second = 5; second < 15; second++) session.reportTraffic([SECOND], second * 1_000);
  run(5);
  expect(chartOf(plane, 18)).toMatch(/^#{2,}\?{10,13}#{3,}$/);
  // The oldest report is outdated.
  expect([total(), seen.observed, seen.heard]).toEqual([400, 380, 380]);
  expectSteady(seen.rates);
});

test("a pause of the replica is a gap, even if reports were lost, or do not tell their time", () => {
  const { clock, plane, session, seen, run, total } = aMesh();
  run(5);
  clock.pause(10_000);
  session.reportTraffic([SECOND, SECOND, SECOND]);
  clock.advance(1_000);
  run(5);
  expect(chartOf(plane, 19)).toMatch(/^#{2,}\?{10,13}#{3,}$/);
  expect([total(), seen.observed, seen.heard]).toEqual([260, 200, 200]);
  expectSteady(seen.rates);
});

test("the requests of a routine reconnect are judged, and are counted once", () => {
  const { clock, plane, session, seen, total } = aMesh();
  const batcher = new ReportBatcher();
  const served = aTrafficReport({ endpoints: [{ succeeded: 20 }], isServed: true });
  for (let second = 0; second < 10; second++, clock.advance(1_000)) {
    plane.traffic.reported(served);
    if (second === 5) batcher.keep([SECOND], clock.nowMs());
    else session.reportTraffic(batcher.pass([SECOND], clock.nowMs()), clock.nowMs());
  }
  clock.advance(10_000);
  const sides = 2;
  expect([total(), seen.observed, seen.heard]).toEqual([200, 200, sides * 200]);
});

test("a request counts once even if only one of its two reports is outdated", () => {
  const { clock, plane, total } = aMesh();
  const lateBy = (beganAgoMs: number) => ({ beganAgoMs, endedAgoMs: beganAgoMs - 1_000 });
  const endpoints = [{ succeeded: 20 }];
  plane.traffic.reported(aTrafficReport({ endpoints, late: lateBy(10_500) }));
  plane.traffic.reported(aTrafficReport({ endpoints, late: lateBy(9_500), isServed: true }));
  clock.advance(10_000);
  expect(total()).toBe(20);
});

test.for([4, 12])(
  "a replica that stalls for %i s in every round sees the requests of each round",
  (stallSeconds) => {
    const { clock, plane, session, seen, run } = aMesh();
    run(1);
    // The replica closes the stream after 30 s, because this agent acknowledges nothing.
    for (let round = 0; round < 24 / (stallSeconds + 1); round++) {
      const before = { ...seen };
      clock.pause(stallSeconds * 1_000);
      for (let ago = stallSeconds; ago >= 0; ago--)
        session.reportTraffic([SECOND], clock.nowMs() - ago * 1_000 - 600);
      clock.advance(1_000);
      const least = 20 * Math.min(stallSeconds, 8);
      expect(seen.observed - before.observed).toBeGreaterThanOrEqual(least);
      expect(seen.heard - before.heard).toBeGreaterThanOrEqual(least);
    }
    expect(chartOf(plane, 24)).toMatch(/^[#?]+$/);
  },
);

test("one late caller among many, or beside failures, erases no chart", () => {
  const { plane, session, run } = aMesh();
  const late = { beganAgoMs: 5_000, endedAgoMs: 0 };
  run(10);
  session.reportTraffic([aTrafficReport({ endpoints: [{ succeeded: 5 }], late })]);
  run(1);
  session.reportTraffic([aTrafficReport({ endpoints: [{ failed: 1 }] })]);
  run(2);
  expect(chartOf(plane, 8)).toBe("#######21");
  session.reportTraffic([aTrafficReport({ endpoints: [{ succeeded: 500 }], late })]);
  run(1);
  expect(chartOf(plane, 3)).toBe("?21?");
});

test("a peer's totals that were late, or were held up on the bus, cause no spike", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  const { bus } = pair.join("three");
  const send = (sentAtMs: number): void => {
    for (const message of trafficCodec.encode([SECOND], sentAtMs))
      bus.publish(new ClusterSubjects("test").of("traffic", "three"), message);
  };
  await pair.pass(3_000);
  send(0);
  await pair.pass(10_000);
  for (let second = 1; second < 10; second++) send(second * 1_000);
  one.traffic.reported({ ...SECOND, late: { beganAgoMs: 2_000, endedAgoMs: 1_000 } });
  await pair.pass(3_000);
  expect(chartOf(two, 13)).toMatch(/^[#?]\?+0+$/);
  expect([one, two].map(({ traffic }) => traffic.of(ORDERS)?.totals.outcomes.success)).toEqual([
    20, 0,
  ]);
});

test("the causes of retried attempts reach every replica, for the service and for the instance", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  const internal = { outcome: "server_error", cause: "INTERNAL" } as const;
  const endpoints = [{ succeeded: 8, failed: 2, retried: [{ ...internal, count: 2 }] }];
  for (const seconds of [1, 1, 3]) one.traffic.reported(aTrafficReport({ endpoints, seconds }));
  await pair.pass(5_000);
  const [stats, nowMs] = [two.traffic.of(ORDERS), pair.clock.nowMs()];
  for (const figures of [stats?.figures(nowMs), stats?.endpoints(nowMs)[0]])
    expect(figures?.traffic.retried).toEqual([{ ...internal, share: 0.2 }]);
});
