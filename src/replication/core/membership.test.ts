import { beforeEach, describe, expect, test } from "vitest";
import { aHeartbeat } from "../../../test/support/replication/replication.ts";
import { DEFAULT_RETENTION_MS } from "../../registry/core/retention.ts";
import { adopterOf } from "./adopter.ts";
import { Membership, type MembershipChange } from "./membership.ts";
import type { Heartbeat } from "./messages.ts";

const SELF = { replicaId: "a", epoch: 10 };
const WALL = 1_700_000_000_000;

let members: Membership;
let nowMs: number;
let told: string[];

function take(changes: readonly MembershipChange[]): void {
  for (const change of changes) {
    told.push("member" in change ? `${change.kind} ${change.member.replicaId}` : change.kind);
  }
}

/** Delivers a heartbeat from a peer that receives this replica's heartbeats. */
function beat(replicaId: string, epoch = 1, of: Partial<Heartbeat> = {}): void {
  const received = [{ ...SELF, seq: 0, heardEpoch: SELF.epoch, silentMs: 100 }];
  const heartbeat = aHeartbeat(replicaId, epoch, { received, ...of });
  take(members.handleHeartbeat(heartbeat, nowMs, WALL));
}

/** Advances the clock by `seconds`, during which the listed replicas send heartbeats. */
function pass(seconds: number, ...heard: string[]): void {
  for (let i = 0; i < seconds; i++) {
    nowMs += 1_000;
    for (const id of heard) beat(id);
    take(members.tick(nowMs));
  }
}

const stateOf = (id: string) =>
  members.members(nowMs).find(({ origin }) => origin.replicaId === id)?.state;

beforeEach(() => {
  nowMs = 0;
  told = [];
  members = new Membership(SELF, 0);
  for (const id of ["b", "c", "d"]) beat(id);
  told = [];
});

describe("a silent replica", () => {
  test("a silent replica is suspect after 5 s and dead after 15 s", () => {
    pass(4, "b", "c");
    expect(told).toEqual([]);
    pass(10, "b", "c");
    expect(told).toEqual(["suspect d"]);
    pass(1, "b", "c");
    expect(told).toEqual(["suspect d", "dead d"]);
    expect(members.liveIds().sort()).toEqual(["a", "b", "c"]);
  });

  test("a heartbeat revives a suspect replica, and makes a dead replica rejoin", () => {
    pass(6, "b", "c");
    beat("d");
    pass(15, "b", "c");
    beat("d");
    expect(told).toEqual(["suspect d", "alive d", "suspect d", "dead d", "joined d"]);
    pass(15, "b", "c");
    beat("d", 2);
    expect(told.at(-1)).toBe("restarted d");
  });

  test("a leave message takes effect immediately, and delayed heartbeats do not undo it", () => {
    take(
      members.handleLeave({ type: "control", origin: { replicaId: "d", epoch: 1 }, kind: "leave" }),
    );
    take(
      members.handleLeave({ type: "control", origin: { replicaId: "d", epoch: 1 }, kind: "leave" }),
    );
    beat("d");
    expect(told).toEqual(["left d"]);
    expect(stateOf("d")).toBe("left");
    beat("d", 2);
    expect(told).toEqual(["left d", "restarted d"]);
    take(
      members.handleLeave({ type: "control", origin: { replicaId: "d", epoch: 1 }, kind: "leave" }),
    );
    expect(stateOf("d")).toBe("alive");
  });

  test("a silent replica is forgotten after a day", () => {
    pass(16, "b", "c");
    nowMs += 25 * 3_600_000;
    take(members.tick(nowMs));
    expect(stateOf("d")).toBeUndefined();
    expect(stateOf("b")).toBe("alive");
  });
});

describe("a replica that may be unhealthy itself", () => {
  test("no peer is declared dead when more than half of the peers fall silent at once", () => {
    pass(60, "b");
    expect(told).toEqual(["isolated", "suspect c", "suspect d"]);
    expect(members.isIsolated).toBe(true);
    pass(1, "b", "c");
    expect(told.slice(3)).toEqual(["alive c", "connected", "dead d"]);
  });

  test("no peer is declared dead because of a bus outage", () => {
    pass(4, "b", "c");
    take(members.busChanged(false, nowMs));
    pass(60);
    expect(told.filter((what) => what.startsWith("dead"))).toEqual([]);
    take(members.busChanged(true, nowMs));
    expect(told.at(-1)).toBe("connected");
    told = [];
    pass(14, "b", "c");
    expect(told).toEqual(["alive b", "alive c"]);
    pass(1, "b", "c");
    expect(told).toEqual(["alive b", "alive c", "dead d"]);
  });

  test("no peer is declared dead after a pause of this process", () => {
    nowMs += 40_000;
    take(members.tick(nowMs));
    expect(told).toEqual(["paused"]);
    pass(20, "b", "c", "d");
    expect(told).toEqual(["paused"]);
  });

  test("failure timeouts grow when the event loop lags or peers do not receive this replica's heartbeats", () => {
    pass(1, "b", "c");
    expect(members.health.score).toBe(0);
    const deaf = { received: [{ ...SELF, seq: 0, heardEpoch: SELF.epoch, silentMs: 60_000 }] };
    for (let i = 0; i < 20; i++) {
      nowMs += 1_000;
      for (const id of ["b", "c"]) beat(id, 1, deaf);
      take(members.tick(nowMs));
    }
    expect(members.health.score).toBe(8);
    expect(told).toEqual([]);
    pass(7, "b", "c");
    expect(members.health.score).toBe(1);
    members.health.recordLag(999);
    expect(members.health.score).toBe(1);
    members.health.recordLag(1_500);
    expect(members.health.patience).toBe(3);
  });

  test("a replica marks its state as stale after an isolation of half the tombstone retention period", () => {
    take(members.busChanged(false, nowMs));
    pass(DEFAULT_RETENTION_MS / 2_000 + 1);
    expect(told).not.toContain("stale");
    take(members.busChanged(true, nowMs));
    expect(told.filter((what) => what === "stale")).toHaveLength(1);
    told = [];
    nowMs += DEFAULT_RETENTION_MS / 2 + 5_000;
    take(members.tick(nowMs));
    expect(told).toEqual(["paused", "stale"]);
  });
});

test("when two processes share a replica id, the process with the lower epoch is told to stop", () => {
  beat("a", SELF.epoch);
  beat("a", SELF.epoch + 1);
  beat("a", SELF.epoch - 1);
  expect(told).toEqual(["fenced", "duplicate"]);
});

test("a replica id conflict is reported only while the other process's heartbeats arrive", () => {
  expect(members.identity(nowMs)).toBe("sole");
  beat("a", SELF.epoch - 1);
  expect(members.identity(nowMs)).toBe("duplicate");
  beat("a", SELF.epoch + 1);
  expect(members.identity(nowMs)).toBe("fenced");
  expect(members.identity(nowMs + 5_000)).toBe("sole");
});

test("a heartbeat of an earlier epoch changes nothing", () => {
  beat("d", 5, { softwareVersion: "2", wallMs: WALL + 250 });
  beat("d", 4, { softwareVersion: "1" });
  const [view] = members.members(nowMs).filter(({ origin }) => origin.replicaId === "d");
  expect(view).toMatchObject({ softwareVersion: "2", clockOffsetMs: 250, silentMs: 0 });
  expect(told).toEqual(["restarted d"]);
});

test("the number of members is bounded", () => {
  for (let i = 0; i < 2_000; i++) beat(`noise-${i}`);
  expect(members.members(nowMs)).toHaveLength(1_000);
});

describe("the adopter of a record", () => {
  test("all replicas choose the same live adopter, which changes only when that replica leaves", () => {
    const keys = Array.from({ length: 300 }, (_, i) => `default/orders/i${i}`);
    const of = (...ids: string[]) => keys.map((key) => adopterOf(key, ids));
    const before = of("a", "b", "c");
    expect(of("c", "a", "b")).toEqual(before);
    for (const id of ["a", "b", "c"]) {
      expect(before.filter((chosen) => chosen === id).length).toBeGreaterThan(60);
    }
    for (const [i, chosen] of of("a", "b").entries()) {
      if (before[i] !== "c") expect(chosen).toBe(before[i]);
    }
    expect(adopterOf("x", [])).toBeUndefined();
  });

  test("each live replica adopts about an equal share of a dead replica's instances", () => {
    pass(16, "b", "c");
    const mine = Array.from({ length: 300 }, (_, i) => `k${i}`).filter((key) =>
      members.isAdopter(key, "gone"),
    );
    expect(mine.length).toBeGreaterThan(60);
    expect(mine.length).toBeLessThan(140);
  });

  test("the former owner of a record never adopts it", () => {
    pass(16, "b", "c");
    const keys = Array.from({ length: 100 }, (_, i) => `k${i}`);
    const mine = (formerId: string) => keys.filter((key) => members.isAdopter(key, formerId));
    const all = new Set([
      ...mine("b"),
      ...keys.filter((key) => adopterOf(key, ["a", "c"]) === "c"),
    ]);
    expect(mine("b").length).toBeGreaterThan(mine("gone").length);
    expect(all.size).toBe(keys.length);
  });
});

describe("the witness", () => {
  test("a replica in the minority stays isolated while the other side has the JetStream quorum", () => {
    members.witness = "elsewhere";
    pass(900);
    expect(members.isIsolated).toBe(true);
  });

  test.each([
    ["here", false],
    ["unknown", true],
  ] as const)(
    "in an even split, only the side with the JetStream leader avoids isolation (leader: %s, isolated: %s)",
    (witness, isIsolated) => {
      members.witness = witness;
      pass(25, "b");
      expect(members.isIsolated).toBe(isIsolated);
    },
  );

  test("a replica that has never seen a peer becomes isolated when the JetStream quorum is lost", () => {
    members = new Membership(SELF, 0);
    pass(2);
    expect(members.isIsolated).toBe(false);
    members.witness = "elsewhere";
    pass(1);
    expect(members.isIsolated).toBe(true);
  });

  test("a replica that starts without a JetStream quorum is isolated until it gains one or receives a peer's heartbeat", () => {
    members = new Membership(SELF, 0);
    members.witness = "elsewhere";
    pass(600);
    expect(members.isIsolated).toBe(true);
    pass(1, "b");
    expect(members.isIsolated).toBe(false);
  });
});
