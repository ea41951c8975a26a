import { expect, test } from "vitest";
import {
  anEndpoint,
  aSnapshot,
  EMPTY_SNAPSHOT,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { FakeLog } from "../../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { ConnectionCloseCause } from "../../balancing/core/unwanted-connections.ts";
import type { Endpoint, RemovalReason } from "../../shared/core/endpoint.ts";
import { LongConnectionCloser, REQUEST_GRACE_MS } from "./long-connections.ts";
import { ServiceTable } from "./service-table.ts";

const MASTER = anEndpoint("master");
const BACKUP = { ...anEndpoint("backup", { port: 2 }), priority: 1 };
const changed = (from: Endpoint, to: object): Endpoint => ({
  ...from,
  ...to,
  hash: from.hash + 1n,
});
const SICK = changed(MASTER, { state: "unhealthy" });

function database(closeConnectionsOn: readonly ConnectionCloseCause[], endpoints: Endpoint[]) {
  const clock = new FakeClock();
  const log = new FakeLog();
  const cut: string[] = [];
  const cutPool = (key: string) => void cut.push(key.split("/")[2] ?? "");
  const limits = { connectTimeoutMs: 1, requestTimeoutMs: 1, idleTimeoutMs: 1, retryAttempts: 0 };
  const table = new ServiceTable({
    clock,
    log,
    wantsAll: true,
    isPolicyFixed: () => true,
    onSubscribe() {},
    onForget() {},
    onIdle() {},
    onChange() {},
    settingsOf: () => ({
      policy: "round_robin",
      ...limits,
      maxConnectionsPerEndpoint: 1,
      closeConnectionsOn,
    }),
    longConnections: new LongConnectionCloser({ clock, log, cutPool }),
  });
  let version = 0;
  const has = (now: Endpoint[], removed?: Endpoint, reason: RemovalReason = "evicted") => {
    const removals = removed
      ? [{ id: removed.id, registrationId: removed.registrationId, reason }]
      : [];
    table.apply({ ...aSnapshot(now), removals, version: ++version }, TEST_EPOCH);
  };
  has(endpoints);
  const service = table.lookup(EMPTY_SNAPSHOT.namespace, EMPTY_SNAPSHOT.service);
  const load = service?.candidates[0];
  if (service === undefined || load === undefined) throw new Error("no endpoint takes connections");
  service.begin(load, clock.nowMs());
  return { clock, cut, has, service, load };
}

const BOTH = ["unhealthy", "failback"] as const;

test.each([
  { on: [], reason: "evicted", cut: ["master"] },
  { on: [], reason: "deregistered", cut: [] },
  { on: ["failback"], reason: "expired", cut: [] },
  { on: ["unhealthy"], reason: "expired", cut: ["master"] },
  { on: ["unhealthy"], reason: "deregistered", cut: ["master"] },
] as const)(
  "with closeConnectionsOn $on, removing the primary endpoint as $reason closes the connections to $cut",
  ({ on, reason, cut }) => {
    const db = database(on, [MASTER, BACKUP]);
    db.has([BACKUP], MASTER, reason);
    expect(db.cut).toEqual(cut);
  },
);

test.each([
  { on: [], before: [MASTER, BACKUP], after: [SICK, BACKUP], cut: [] },
  { on: ["unhealthy"], before: [MASTER, BACKUP], after: [SICK, BACKUP], cut: ["master"] },
  { on: ["unhealthy"], before: [SICK, BACKUP], after: [MASTER, BACKUP], cut: [] },
  { on: ["failback"], before: [SICK, BACKUP], after: [MASTER, BACKUP], cut: ["backup"] },
  { on: ["failback"], before: [BACKUP], after: [MASTER, BACKUP], cut: ["backup"] },
  { on: BOTH, before: [BACKUP], after: [SICK, BACKUP], cut: [] },
  {
    on: BOTH,
    before: [MASTER, BACKUP],
    after: [changed(MASTER, { state: "draining" }), BACKUP],
    cut: [],
  },
  {
    on: BOTH,
    before: [MASTER, BACKUP],
    after: [changed(MASTER, { state: "suspect" }), BACKUP],
    cut: [],
  },
] as const)(
  "an endpoint update closes the expected connections once (case %#, closeConnectionsOn $on, closed: $cut)",
  ({ on, before, after, cut }) => {
    const db = database(on, [...before]);
    db.has([...after]);
    db.service.selectAgain();
    expect(db.cut).toEqual(cut);
  },
);

test("connections to a backup stay open while too few primary endpoints are healthy", () => {
  const second = anEndpoint("second", { port: 3 });
  const db = database(BOTH, [SICK, changed(second, { state: "unhealthy" }), BACKUP]);
  db.has([SICK, second, BACKUP]);
  expect(db.cut).toEqual([]);
});

test("connections to a backup are closed when the agent can reach the primary again", () => {
  const { service, load, cut } = database(BOTH, [MASTER, BACKUP]);
  service.health.refused(load, "refused", 0);
  for (const backup of service.candidates) service.begin(backup, 0);
  expect(cut).toEqual([]);
  service.health.connected(load, true, 0);
  expect(cut).toEqual(["backup"]);
});

test("connections stay open when an instance registers again, and close when the instance is evicted", () => {
  const db = database(BOTH, [MASTER, BACKUP]);
  const again = changed(MASTER, { registrationId: "again" });
  db.has([again, BACKUP]);
  expect(db.cut).toEqual([]);
  const plain = database([], [MASTER, BACKUP]);
  plain.has([again, BACKUP]);
  plain.has([BACKUP], again);
  expect(plain.cut).toEqual(["master"]);
});

test("when traffic returns to the primary, calls to the backup are aborted after a grace period", () => {
  const { clock, has, load } = database(BOTH, [BACKUP]);
  const broken: string[] = [];
  const short = () => void broken.push("short");
  load.calls = new Set([short, () => void broken.push("stream")]);
  const startedAtMs = clock.nowMs();
  has([MASTER, BACKUP]);
  load.calls.delete(short);
  load.calls.add(() => void broken.push("later"));
  clock.advance(REQUEST_GRACE_MS - 1);
  expect(broken).toEqual([]);
  clock.advance(1);
  expect(broken).toEqual(["stream"]);
  expect([load.wasCut(startedAtMs), load.wasCut(startedAtMs, true)]).toEqual([true, false]);
});

test.each([
  { outcome: "success", cut: ["backup"] },
  { outcome: "failure", cut: [] },
] as const)(
  "a trial request to a recovered primary that ends in $outcome closes the connections to $cut",
  ({ outcome, cut }) => {
    const { service, load, clock, ...db } = database(BOTH, [MASTER, BACKUP]);
    service.health.refused(load, "refused", 0);
    for (const backup of service.candidates) service.begin(backup, 0);
    service.health.connected(load, false, 0);
    clock.advance(60_000);
    service.selectAgain();
    expect(db.cut).toEqual([]);
    service.begin(load, clock.nowMs());
    service.end(load, outcome, clock.nowMs(), clock.nowMs());
    expect(db.cut).toEqual(cut);
  },
);
