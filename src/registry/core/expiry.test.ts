import { beforeEach, describe, expect, test } from "vitest";
import { aLeaseKey, anInstance } from "../../../test/support/registry/builders.ts";
import { aRegistry } from "../../../test/support/registry/registry.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";
import { expireRegistrations, restartAllLeases, wasPaused } from "./expiry.ts";
import { LeaseGroup } from "./lease.ts";
import type { InstanceRecord, RecordLeases } from "./record.ts";
import type { Registry } from "./registry.ts";
import { DEFAULT_PRESERVATION_LIMITS, SelfPreservation } from "./self-preservation.ts";

let registry: Registry;
let guard: SelfPreservation;
let removed: string[];
let sessions: RecordLeases[];

/** Creates `count` sessions with one instance each, and `perService` instances per service. */
function fleet(count: number, perService = count, importedCount = 0): void {
  removed = [];
  guard = new SelfPreservation();
  registry = aRegistry({ removed: ({ instance }) => removed.push(instance.id) });
  sessions = Array.from({ length: count }, (_, i) => {
    const group = new LeaseGroup<InstanceRecord>(15_000, `s${i}`, 0);
    registry.leases.add(group);
    const instance = anInstance({
      id: `i${i}`,
      registrationId: `r${i}` as RegistrationId,
      service: `svc-${Math.floor(i / perService)}`,
      address: { kind: "ip", value: `10.0.0.${i}` },
      metadata: new Map(i < importedCount ? [["kubernetes.cluster", "east"]] : []),
    });
    const time = { nowMs: 0, wallMs: 1_700_000_000_000 };
    registry.register({ instance, defaults: undefined }, () => group, time);
    return group;
  });
}

/** Runs one round per second; the first `silentCount` sessions are silent. */
function run(fromMs: number, untilMs: number, silentCount: number): void {
  for (let nowMs = fromMs; nowMs <= untilMs; nowMs += 1_000) {
    for (const group of sessions.slice(silentCount)) registry.heard(group, nowMs);
    expireRegistrations(registry, guard, { nowMs, wallMs: 1_700_000_000_000 + nowMs });
  }
}

const stateOf = (i: number, service = "default/svc-0") =>
  registry.find({
    ...aLeaseKey(`i${i}`),
    service: service as never,
    instanceId: `i${i}` as InstanceId,
  })?.endpoint.state;

beforeEach(() => fleet(100));

describe("imported pods whose controller is down", () => {
  test.each([2, 60])(
    "%i of 100 imported pods are kept as suspect while their controller is down",
    (count) => {
      fleet(100, 100, count);
      run(1_000, 900_000, count + 1);
      expect([removed, stateOf(0), guard.frozenScopes()]).toEqual([[`i${count}`], "suspect", []]);
    },
  );

  test("imported pods without a controller expire when their port is closed, or after a day", () => {
    fleet(100, 100, 2);
    run(1_000, 20_000, 2);
    registry.unowned.refused(registry.silent().find(({ id }) => id === "i1") as InstanceRecord);
    run(21_000, 21_000, 2);
    expect(removed).toEqual(["i1"]);
    run(86_420_000, 86_422_000, 2);
    expect(removed).toEqual(["i1", "i0"]);
  });
});

describe("expiry while a replica is unreachable", () => {
  const round = (nowMs: number, isAttached: boolean) => {
    for (const group of sessions.slice(1)) registry.heard(group, nowMs);
    const time = { nowMs, wallMs: 1_700_000_000_000 + nowMs };
    return expireRegistrations(registry, guard, time, { isAttached: () => isAttached });
  };

  test("while a replica is unreachable, a disconnected client's registration is kept until its port is closed", () => {
    expect(round(15_000, false)).toEqual({ silent: 0, refused: 0, replaced: 0 });
    const [record] = registry.unowned.group.members();
    expect(record).toMatchObject({ id: "i0", isSuspect: true });
    expect(registry.unowned.group.size).toBe(1);
    // The registration stays after the replica is reachable again, because it has not been probed yet.
    run(16_000, 60_000, 1);
    expect(stateOf(0)).toBe("suspect");
    if (record !== undefined) registry.unowned.refused(record);
    expect(round(61_000, false)).toEqual({ silent: 0, refused: 1, replaced: 0 });
    expect(removed).toEqual(["i0"]);
  });

  test("a registration without a connected client expires when its machine responds to no probe for 30 s", () => {
    round(15_000, false);
    const { unowned } = registry;
    for (const record of unowned.group.members()) {
      unowned.unanswered(record, 16_000);
      unowned.answered(record);
      for (const atMs of [26_000, 50_000]) unowned.unanswered(record, atMs);
      expect(round(51_000, false).silent).toBe(0);
      unowned.unanswered(record, 56_000);
    }
    expect(round(57_000, false).silent).toBe(1);
    expect(removed).toEqual(["i0"]);
  });

  test("registrations without a connected client are kept if many of them are unreachable at once", () => {
    fleet(100, 50);
    const { unowned } = registry;
    for (const record of sessions.slice(0, 16).flatMap((group) => group.members())) {
      registry.regroup(record, unowned.group);
      for (const atMs of [0, 30_000]) unowned.unanswered(record, atMs);
    }
    run(31_000, 40_000, 16);
    expect(removed).toEqual([]);
  });

  test("an instance whose client stops renewing but stays connected is kept as suspect, and is healthy again after the next renewal", () => {
    expect(round(15_000, true)).toEqual({ silent: 0, refused: 0, replaced: 0 });
    expect([stateOf(0), registry.unowned.group.size]).toEqual(["suspect", 0]);
    for (const group of sessions.slice(0, 1)) registry.heard(group, 16_000);
    expect(stateOf(0)).toBe("healthy");
    run(17_000, 40_000, 1);
    expect(removed).toEqual(["i0"]);
  });
});

describe("expiry", () => {
  test("a silent instance is removed when its lease runs out, and not before", () => {
    run(0, 14_000, 1);
    expect(removed).toEqual([]);
    for (const group of sessions.slice(1)) registry.heard(group, 15_000);
    const time = { nowMs: 15_000, wallMs: 1_700_000_015_000 };
    expect(expireRegistrations(registry, guard, time)).toEqual({
      silent: 1,
      refused: 0,
      replaced: 0,
    });
    expect(removed).toEqual(["i0"]);
  });

  test("when 15 of 100 instances are silent, all 15 expire", () => {
    fleet(100, 50);
    run(0, 17_000, 15);
    expect(removed).toHaveLength(15);
  });

  test("self-preservation stops all expiry when 16 of 100 instances are silent", () => {
    fleet(100, 50);
    run(0, 60_000, 16);
    expect(removed).toEqual([]);
    expect(stateOf(0)).toBe("suspect");
    expect(guard.frozenScopes()[0]).toMatchObject({ scope: "fleet" });
    expect(guard.freezeCount).toBe(1);
  });

  test("self-preservation ends when the silent instances renew their leases", () => {
    fleet(100, 50);
    run(0, 60_000, 16);
    run(61_000, 63_000, 0);
    expect(stateOf(0)).toBe("healthy");
    expect(guard.frozenScopes()).toEqual([]);
    expect(removed).toEqual([]);
  });

  test("self-preservation lets three silent instances expire, even in a small mesh", () => {
    fleet(10);
    run(0, 20_000, 3);
    expect(removed).toHaveLength(3);
  });

  test("self-preservation starts only for a service that would lose more than half of its instances", () => {
    fleet(60, 4);
    run(0, 30_000, 3);
    expect(removed).toEqual([]);
    expect(guard.frozenScopes().map(({ scope }) => scope)).toEqual(["default/svc-0"]);
  });

  test("a service's last endpoint is kept for a day after it goes silent", () => {
    fleet(10, 1);
    run(0, 40_000, 1);
    expect(removed).toEqual([]);
    expect(stateOf(0)).toBe("suspect");
    const lateMs = 40_000 + DEFAULT_PRESERVATION_LIMITS.lastEndpointMs;
    run(lateMs, lateMs + 16_000, 1);
    expect(removed).toEqual(["i0"]);
  });

  test("after ten minutes of self-preservation, one silent instance expires every ten seconds", () => {
    fleet(100, 50);
    const thawMs = 15_000 + DEFAULT_PRESERVATION_LIMITS.thawAfterMs;
    run(0, thawMs - 2_000, 30);
    expect(removed).toEqual([]);
    run(thawMs - 1_000, thawMs + 60_000, 30);
    expect(removed.length).toBeGreaterThanOrEqual(6);
    expect(removed.length).toBeLessThanOrEqual(8);
  });
});

describe("a pause of this process", () => {
  test.each([
    { last: { nowMs: 0, wallMs: 0 }, now: { nowMs: 1_000, wallMs: 1_000 }, paused: false },
    { last: { nowMs: 0, wallMs: 0 }, now: { nowMs: 3_001, wallMs: 3_001 }, paused: true },
    { last: { nowMs: 0, wallMs: 0 }, now: { nowMs: 1_000, wallMs: 600_000 }, paused: true },
  ])(
    "pause detection checks both clocks (monotonic gap $now.nowMs ms, wall gap $now.wallMs ms, paused: $paused)",
    ({ last, now, paused }) => {
      expect(wasPaused(last, now)).toBe(paused);
    },
  );

  test("every instance gets a full lease again after the replica was paused", () => {
    run(0, 5_000, 100);
    restartAllLeases(registry, 500_000);
    expireRegistrations(registry, guard, { nowMs: 514_000, wallMs: 0 });
    expect(removed).toEqual([]);
    expect(guard.frozenScopes()).toEqual([]);
  });
});

describe("a silent instance", () => {
  test("even the last instance of a service expires if it is silent and another process registers its address", () => {
    fleet(2, 1);
    run(1_000, 20_000, 1);
    expect(stateOf(0)).toBe("suspect");
    const instance = anInstance({
      id: "other",
      service: "other",
      registrationId: "r-other" as RegistrationId,
      address: { kind: "ip", value: "10.0.0.0" },
    });
    const time = { nowMs: 20_000, wallMs: 1_700_000_020_000 };
    const group = new LeaseGroup<InstanceRecord>(60_000, "", 20_000);
    registry.register({ instance, defaults: undefined }, () => group, time);
    run(21_000, 22_000, 1);
    expect(removed).toEqual(["i0"]);
  });

  test("self-preservation in one service does not stop expiry in another service", () => {
    fleet(40, 20);
    // Twelve instances of the first service and one of the second are silent.
    for (let nowMs = 1_000; nowMs <= 20_000; nowMs += 1_000) {
      for (const group of [...sessions.slice(12, 20), ...sessions.slice(21)])
        registry.heard(group, nowMs);
      expireRegistrations(registry, guard, { nowMs, wallMs: 1_700_000_000_000 + nowMs });
    }
    expect(removed).toEqual(["i20"]);
    expect(guard.frozenScopes().map(({ scope }) => scope)).toEqual(["default/svc-0"]);
  });
});
