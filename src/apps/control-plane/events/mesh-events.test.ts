import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import { EMPTY_STATUS, type InstanceReport } from "../../../shared/core/status-report.ts";
import type { ControlPlane } from "../start.ts";
import { MeshEvents } from "./mesh-events.ts";

test("each change of an instance's state produces one event, and a renewal produces none", async () => {
  const clock = new FakeClock();
  const { replica, admin } = aControlPlane(clock);
  const said = () => admin.events(100).map(({ instance, kind }) => `${instance} ${kind}`);
  replica.register(aRegisterInput({ id: "a" }));
  replica.register(aRegisterInput({ id: "a", generation: 2 }));
  replica.register(aRegisterInput({ id: "b" }));
  replica.register(aRegisterInput({ id: "a", generation: 3, health: "unhealthy" }));
  replica.register(aRegisterInput({ id: "a", generation: 4 }));
  const next = "r2" as RegistrationId;
  clock.advance(10);
  replica.register(aRegisterInput({ id: "a", registrationId: next }));
  await replica.deregister(aLeaseKey("a"));
  expect(said().reverse()).toEqual([
    ...["a joined", "b joined", "a unhealthy", "a healthy"],
    ...["a superseded", "a joined", "a deregistered"],
  ]);
  expect(admin.events(2).map(({ number }) => number)).toEqual([6, 5]);
  expect(admin.events(1)[0]).toMatchObject({ service: "orders", address: "127.0.0.1:8080" });
});

function anAgentAt(plane: ControlPlane) {
  const inbox = plane.statusReports.open("agent", "run");
  const { registrationId } = aRegisterInput({ id: "a" }).instance;
  let sequence = 0;
  const report = (more: Partial<InstanceReport>): void => {
    const instances = [{ service: "default/orders", instanceId: "a", registrationId, ...more }];
    inbox.report({ ...EMPTY_STATUS, instances, sequence: ++sequence });
  };
  return { report, goodbye: () => inbox.closed(true) };
}

test.for([
  [{ code: 0, signal: "SIGKILL" }, "crashed", "was ended by SIGKILL"],
  [{ code: 137, signal: "" }, "crashed", "exited with code 137, which usually means SIGKILL"],
  [
    { code: 137, signal: "", isOutOfMemory: true },
    "crashed",
    "ran out of memory and exited with code 137",
  ],
  [{ code: 0, signal: "SIGTERM" }, "deregistered", "was ended by SIGTERM"],
  [{ code: 0, signal: "" }, "deregistered", "exited with code 0"],
] as const)("every replica tells of the exit %j as %s", async ([exit, kind, text]) => {
  const pair = new ReplicaPair();
  const planes = [pair.start("one"), pair.start("two")] as const;
  await pair.pass(3_000);
  planes[0].replica.register(aRegisterInput({ id: "a" }));
  await pair.pass(100);
  void planes[0].replica.deregister(aLeaseKey("a"));
  const agent = anAgentAt(planes[0]);
  agent.report({ exit });
  agent.goodbye();
  await pair.pass(100);
  for (const { admin } of planes)
    expect(admin.events(9)).toMatchObject([
      { kind, instance: "a", reason: `the application ${text}` },
      { kind: "joined", reason: "" },
    ]);
});

test("a crash does not change an earlier expiry of the same registration", () => {
  const events = new MeshEvents(new FakeClock());
  const { instance } = aRegisterInput({ id: "a" });
  const record = { instance } as unknown as InstanceRecord;
  events.removed(record, "expired");
  const { registrationId } = instance;
  const exit = { code: 1, signal: "" };
  events.instanceReported({ service: "default/orders", instanceId: "a", registrationId, exit });
  events.removed(record, "deregistered");
  expect(events.latest(9).map(({ kind }) => kind)).toEqual(["crashed", "expired"]);
});

test("each unhealthy event keeps the result of its own health check, whichever arrives first", () => {
  const plane = aControlPlane(new FakeClock());
  const { report } = anAgentAt(plane);
  const check = (isPassing: boolean, result: string) =>
    report({ healthCheck: { target: "tcp://a:1", isPassing, result } });
  let generation = 0;
  const become = (health: "healthy" | "unhealthy") =>
    plane.replica.register(aRegisterInput({ id: "a", generation: ++generation, health }));
  become("healthy");
  check(false, "refused");
  become("unhealthy");
  become("healthy");
  check(true, "connected");
  become("unhealthy");
  for (const result of ["timed out", "reset"]) check(false, result);
  const reasons = plane.admin.events(9).map(({ reason }) => reason);
  expect(reasons.reverse()).toEqual(["", "refused (tcp://a:1)", "", "timed out (tcp://a:1)"]);
});

test("a replica that stops and returns leaves an event for each", async () => {
  const pair = new ReplicaPair();
  const [one, two] = [pair.start("one"), pair.start("two")];
  await pair.pass(3_000);
  const stopped = two.stop();
  await pair.pass(5_000);
  await stopped;
  pair.start("two");
  await pair.pass(2_000);
  expect(one.admin.events(9)).toMatchObject([
    { kind: "replica-restarted", reason: "the replica two has restarted", service: "" },
    { kind: "replica-stopped" },
  ]);
});

test("the event log records one event per scope when lease expiry is frozen, and one when it resumes", () => {
  const events = new MeshEvents(new FakeClock());
  const fleet = { scope: "fleet", reason: "many are silent", sinceMs: 0 };
  const orders = { scope: "default/orders", reason: "all are silent", sinceMs: 0 };
  events.frozen([fleet]);
  events.frozen([fleet, orders]);
  events.frozen([orders]);
  const said = events.latest(10).map(({ kind, service, reason }) => [kind, service, reason]);
  expect(said.reverse()).toEqual([
    ["frozen", "", "many are silent"],
    ["frozen", "orders", "all are silent"],
    ["thawed", "", ""],
  ]);
});

test("the event log keeps the last 1,000 events and lists the newest first", () => {
  const events = new MeshEvents(new FakeClock());
  for (let i = 0; i < 1_300; i++) {
    events.frozen(i % 2 === 0 ? [{ scope: "fleet", reason: "", sinceMs: 0 }] : []);
  }
  const kept = events.latest(5_000);
  expect([kept.length, kept[0]?.number, kept.at(-1)?.number]).toEqual([1_000, 1_299, 300]);
});

test("resource changes from before the start are omitted, and many changes displace no other events", () => {
  const clock = new FakeClock();
  const events = new MeshEvents(clock);
  const resource = { kind: "Route", namespace: "default", name: "orders" };
  const change = { resource, scope: "service", isDeleted: false, changedBy: "ann" } as const;
  events.resourceChanged({ ...change, revision: 1, changedAtMs: clock.wallMs() - 1 });
  expect(events.latest(10)).toEqual([]);
  events.frozen([{ scope: "fleet", reason: "", sinceMs: 0 }]);
  for (let revision = 2; revision <= 2_000; revision++)
    events.resourceChanged({ ...change, revision, changedAtMs: clock.wallMs() });
  const kept = events.latest(5_000);
  expect([kept.length, kept[0]?.reason, kept.at(-1)?.kind]).toEqual([
    201,
    "ann applied the Route default/orders (revision 2000)",
    "frozen",
  ]);
});
