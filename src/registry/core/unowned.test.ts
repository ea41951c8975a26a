import { beforeEach, describe, expect, test } from "vitest";
import { aLeaseKey, anInstance } from "../../../test/support/registry/builders.ts";
import {
  aProcessState,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";
import type { RegistrationId } from "../../shared/core/names.ts";
import { expireRegistrations, restartAllLeases } from "./expiry.ts";
import { LeaseGroup } from "./lease.ts";
import type { InstanceRecord } from "./record.ts";
import type { Registry } from "./registry.ts";
import { SelfPreservation } from "./self-preservation.ts";

const WALL_MS = 1_700_000_000_000;

let registry: Registry;
let guard: SelfPreservation;
let removed: string[];

/** Adopts `count` instances of a dead replica. */
function adopted(count: number): InstanceRecord[] {
  return Array.from({ length: count }, (_, i) => {
    const of = { id: `i${i}`, registrationId: `r${i}` as RegistrationId };
    const record = mergeInstanceState(registry, aProcessState(of, { owner: "gone" }));
    registry.adopt(record, registry.unowned.group, 0);
    registry.suspect(record, 0);
    return record;
  });
}

function rounds(fromMs: number, untilMs: number): void {
  for (let nowMs = fromMs; nowMs <= untilMs; nowMs += 1_000) {
    expireRegistrations(registry, guard, { nowMs, wallMs: WALL_MS + nowMs });
  }
}

beforeEach(() => {
  removed = [];
  guard = new SelfPreservation();
  registry = aRegistry({
    removed: ({ instance }, reason) => removed.push(`${instance.id} ${reason}`),
  });
});

describe("an unowned registration", () => {
  test("a registration adopted from a dead replica does not expire only because its client is silent", () => {
    adopted(3);
    rounds(0, 120_000);
    expect(removed).toEqual([]);
  });

  test("a registration without a connected client expires when its port is closed, and the client may register again", () => {
    const [first] = adopted(3) as [InstanceRecord];
    registry.unowned.refused(first);
    rounds(0, 1_000);
    expect(removed).toEqual(["i0 expired"]);
    const [process] = registry.stateOf(first.service.key, first.id);
    expect(process?.end).toMatchObject({ reason: "expired", generation: 1, adoption: 1 });
  });

  test("a closed port does not expire a registration if a later probe succeeds or the replica was paused", () => {
    const [first, second] = adopted(3) as [InstanceRecord, InstanceRecord];
    registry.unowned.refused(first);
    registry.unowned.answered(first);
    registry.unowned.refused(second);
    restartAllLeases(registry, 0);
    rounds(0, 5_000);
    expect(removed).toEqual([]);
  });

  test("registrations without a connected client do not expire when many ports are closed at once", () => {
    for (const record of adopted(10)) registry.unowned.refused(record);
    rounds(0, 60_000);
    expect(removed).toEqual([]);
    expect(guard.frozenScopes()).not.toEqual([]);
  });

  test("even a service's last instance expires when it has no connected client and its port is closed", () => {
    const [only] = adopted(1) as [InstanceRecord];
    rounds(0, 60_000);
    expect(removed).toEqual([]);
    registry.unowned.refused(only);
    rounds(60_000, 61_000);
    expect(removed).toEqual(["i0 expired"]);
  });

  test("a registration without a connected client expires when another process registers its address", () => {
    adopted(1);
    const instance = anInstance({ service: "adverts", registrationId: "x" as RegistrationId });
    registry.register(
      { instance, defaults: undefined },
      (leaseMs) => new LeaseGroup<InstanceRecord>(leaseMs, "", 0),
      { nowMs: 0, wallMs: WALL_MS },
    );
    rounds(0, 1_000);
    expect(removed).toEqual(["i0 expired"]);
  });

  test("a registration without a connected client gets a normal lease once its client renews it", () => {
    const [first] = adopted(4) as [InstanceRecord];
    registry.unowned.refused(first);
    expect(registry.renew(aLeaseKey("i0"), 2_000)).toBe("renewed");
    expect(first.endpoint.state).toBe("healthy");
    rounds(2_000, 16_000);
    expect(removed).toEqual([]);
    rounds(17_000, 18_000);
    expect(removed).toEqual(["i0 expired"]);
  });
});

test("a silent registration is not expired because of another service that shared its port before the silence", () => {
  const register = (service: string, nowMs: number) => {
    const group = new LeaseGroup<InstanceRecord>(15_000, "", nowMs);
    const input = { instance: anInstance({ service }), defaults: undefined };
    registry.register(input, () => group, { nowMs, wallMs: WALL_MS + nowMs });
    return group;
  };
  registry.leases.add(register("orders", 0));
  register("metrics", 1_000);
  registry.renew(aLeaseKey("a"), 5_000);
  for (let nowMs = 5_000; nowMs < 30_000; nowMs += 1_000) {
    expireRegistrations(
      registry,
      guard,
      { nowMs, wallMs: WALL_MS + nowMs },
      { isAttached: () => false },
    );
  }
  expect([removed, registry.unowned.group.size]).toEqual([[], 1]);
});

test.each([
  { client: "comes back", isBack: true, expected: [] },
  { client: "stays away", isBack: false, expected: ["i0 expired"] },
])(
  "after a restart, a registration whose port another service now uses waits one lease for its client, which $client",
  ({ isBack, expected }) => {
    const [{ instance }] = adopted(1) as [InstanceRecord];
    const younger = anInstance({ service: "metrics", address: instance.address });
    const group = new LeaseGroup<InstanceRecord>(15_000, "", 0);
    registry.register({ instance: younger, defaults: undefined }, () => group, {
      nowMs: 0,
      wallMs: WALL_MS,
    });
    rounds(1_000, 14_000);
    expect(removed).toEqual([]);
    if (isBack) registry.renew(aLeaseKey("i0"), 14_000);
    rounds(15_000, 20_000);
    expect(removed).toEqual(expected);
  },
);

test("after a restart, an instance expires after one lease if a newer instance of its service uses its address", () => {
  adopted(1);
  const group = new LeaseGroup<InstanceRecord>(15_000, "", 0);
  const input = { instance: anInstance({ id: "younger" }), defaults: undefined };
  registry.register(input, () => group, { nowMs: 0, wallMs: WALL_MS });
  rounds(1_000, 15_000);
  expect(removed).toEqual([]);
  rounds(16_000, 16_000);
  expect(removed).toEqual(["i0 expired"]);
});

test.each([
  { first: "unknown", heardAtMs: undefined },
  { first: "known", heardAtMs: 0 },
])(
  "after a client reconnects and disconnects again, its registration is kept for a full new lease (time of the last message before the first disconnect: $first)",
  ({ heardAtMs }) => {
    const [record] = adopted(1) as [InstanceRecord];
    if (heardAtMs !== undefined) registry.unowned.heardAtMs.set(record, heardAtMs);
    rounds(0, 1_000);
    registry.renew(aLeaseKey("i0"), 2_000);
    const input = { instance: anInstance({ service: "metrics" }), defaults: undefined };
    const group = new LeaseGroup<InstanceRecord>(15_000, "", 3_000);
    registry.register(input, () => group, { nowMs: 3_000, wallMs: WALL_MS + 3_000 });
    rounds(3_000, 9_000);
    registry.regroup(record, registry.unowned.group);
    rounds(10_000, 24_000);
    expect(removed).toEqual([]);
    rounds(25_000, 25_000);
    expect(removed).toEqual(["i0 expired"]);
  },
);

test("a process that a peer returns to a restarted replica is probed, and does not inherit its predecessor's lease", () => {
  registry = aRegistry({}, { asksUnowned: true });
  const saved = new LeaseGroup<InstanceRecord>(15_000, "", 0);
  registry.leases.add(saved);
  const instance = anInstance({ id: "i0", registrationId: "saved" as RegistrationId });
  registry.register({ instance, defaults: undefined }, () => saved, { nowMs: 0, wallMs: WALL_MS });
  mergeInstanceState(registry, aProcessState({ id: "other" }));
  const firstHlc = registry.hlc.last + 1;
  const successor = aProcessState({ id: "i0" }, { owner: "us", firstHlc });
  const record = mergeInstanceState(registry, successor);
  rounds(0, 20_000);
  expect(record.isGone).toBe(false);
  expect(registry.unowned.group.members()).toEqual([record]);
});
