import { beforeEach, describe, expect, test } from "vitest";
import { aLeaseKey, anInstance } from "../../../test/support/registry/builders.ts";
import { aProcessState, aRegistry } from "../../../test/support/registry/registry.ts";
import type { RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import type { ValidInstance } from "../../shared/core/validate-instance.ts";
import { DEFAULT_REGISTRY_LIMITS, type RegisterInput } from "./admission.ts";
import { hlcAt } from "./hlc.ts";
import { FINAL_GENERATION, type ProcessState } from "./instance-state.ts";
import { LeaseGroup } from "./lease.ts";
import { chooseRegistrationId } from "./process-order.ts";
import type { InstanceRecord } from "./record.ts";
import type { Registry } from "./registry.ts";
import { DEFAULT_RETENTION_MS } from "./retention.ts";

const WALL_MS = 1_700_000_000_000;
let changes: string[];
let registry: Registry;

function newRegistry(limits = DEFAULT_REGISTRY_LIMITS): Registry {
  changes = [];
  return aRegistry(
    {
      upserted: ({ instance, endpoint }) =>
        changes.push(`+${instance.id} ${instance.registrationId} ${endpoint.state}`),
      removed: ({ instance }, reason) =>
        changes.push(`-${instance.id} ${instance.registrationId} ${reason}`),
      serviceChanged: ({ defaults }) => changes.push(`policy ${defaults?.policy}`),
    },
    { limits },
  );
}

function register(instance: ValidInstance, more: Partial<RegisterInput> = {}, nowMs = 0) {
  return registry.register(
    { instance, defaults: undefined, ...more },
    (leaseMs) => {
      const group = new LeaseGroup<InstanceRecord>(leaseMs, "", nowMs);
      registry.leases.add(group);
      return group;
    },
    { nowMs, wallMs: WALL_MS + nowMs },
  );
}

function registered(instance: ValidInstance, more: Partial<RegisterInput> = {}) {
  const result = register(instance, more);
  if (result.kind !== "registered") throw new Error(`refused: ${result.kind}`);
  return result.record;
}

const named = (id: string): RegistrationId => id as RegistrationId;

beforeEach(() => {
  registry = newRegistry();
});

describe("registering", () => {
  test("registering notifies the listener once, and not again for the same content", () => {
    registered(anInstance());
    registered(anInstance({ generation: 2 }));
    expect(changes).toEqual(["+a r1 healthy"]);
    expect(registry.find(aLeaseKey("a"))?.instance.generation).toBe(2);
  });

  test("a manual registration is idempotent, and gets a new id after a deregistration", () => {
    const byHand = anInstance({ registrationId: named(""), generation: 0 });
    const first = registered(byHand);
    expect(registered(byHand).instance.registrationId).toBe(first.instance.registrationId);
    registry.remove(first, "deregistered", WALL_MS);
    const second = registered(byHand).instance.registrationId;
    expect(second).not.toBe(first.instance.registrationId);
    expect(registered(byHand).instance.registrationId).toBe(second);
  });

  test("a second process takes over the instance id, and the first process cannot register again", () => {
    registered(anInstance({ registrationId: named("old") }));
    registered(anInstance({ registrationId: named("new") }));
    const back = register(anInstance({ registrationId: named("old"), generation: 2 }));
    expect(back).toMatchObject({ kind: "superseded" });
    expect(back).toHaveProperty(
      "message",
      expect.stringContaining("registration new at 127.0.0.1:8080"),
    );
    expect(changes).toEqual(["+a old healthy", "-a old superseded", "+a new healthy"]);
  });

  test("a process that moves from another replica is rejected if a newer process holds its instance id", () => {
    const old = registered(anInstance({ registrationId: named("old") }));
    const hlc = old.firstRegisteredHlc;
    registry = newRegistry();
    registered(anInstance({ registrationId: named("new") }), { firstRegisteredHlc: hlc + 1_024 });
    const late = register(anInstance({ registrationId: named("old") }), {
      firstRegisteredHlc: hlc,
    });
    expect(late.kind).toBe("superseded");
    expect(registry.find(aLeaseKey("a"))?.instance.registrationId).toBe("new");
  });

  test("a manual registration that was superseded several times at once still gets a new id each time", () => {
    const byHand = anInstance({ registrationId: named(""), generation: 0 });
    const end = {
      generation: FINAL_GENERATION,
      adoption: 0,
      reason: "superseded",
      hlc: 5,
    } as const;
    const state: ProcessState[] = [];
    for (let i = 0; i < 4; i++) {
      const claim = { firstHlc: undefined, hearsAll: () => true };
      const { registrationId } = chooseRegistrationId(
        "default/orders" as ServiceKey,
        byHand,
        state,
        claim,
      );
      state.push({ ...aProcessState(), registrationId, attachment: undefined, end });
    }
    expect(new Set(state.map(({ registrationId }) => registrationId)).size).toBe(4);
  });

  test("repeating a manual registration keeps its drain until the instance is deregistered", () => {
    const byHand = anInstance({ registrationId: named(""), generation: 0 });
    const ids = new Set<string>();
    for (let life = 0; life < 30; life++) {
      registry.setDraining(registered(byHand), true);
      const again = registered(byHand);
      expect(again.isDraining).toBe(true);
      ids.add(again.instance.registrationId);
      registry.remove(again, "deregistered", WALL_MS);
    }
    expect(ids.size).toBe(30);
  });

  test("a superseded process that repeats its return gets the same id, which has room for a machine tag", () => {
    const first = anInstance({ registrationId: named(`first@machine-${"f".repeat(16)}`) });
    registered(first);
    const second = registered(anInstance({ registrationId: named("second") }));
    registry.remove(second, "deregistered", WALL_MS);
    const { registrationId } = registered(first).instance;
    expect(registered(first).instance.registrationId).toBe(registrationId);
    expect(registrationId).toMatch(/^derived-.*@machine-f{16}$/);
    expect(registrationId.length).toBeLessThanOrEqual(64);
  });

  test("a registration time far in the future is not accepted from a lease token", () => {
    const future = (WALL_MS + 3_600_000) * 1024;
    const record = registered(anInstance(), { firstRegisteredHlc: future });
    expect(record.firstRegisteredHlc).toBeLessThan(future);
  });

  test("registering with an old generation is rejected with the generation to use", () => {
    registered(anInstance({ generation: 5 }));
    expect(register(anInstance({ generation: 4 }))).toMatchObject({
      kind: "stale-generation",
      atLeast: 6,
    });
  });

  test.each([
    { limits: { maxInstances: 1 }, subject: "instances" },
    { limits: { maxInstancesPerService: 1 }, subject: "default/orders" },
  ])(
    "a rejected registration names the limit that was reached: $subject",
    ({ limits, subject }) => {
      registry = newRegistry({ ...DEFAULT_REGISTRY_LIMITS, ...limits });
      registered(anInstance());
      expect(register(anInstance({ id: "b" }))).toMatchObject({ kind: "limit", subject });
      expect(registered(anInstance({ weight: 7 })).instance.weight).toBe(7);
    },
  );
});

describe("ended registrations", () => {
  test("an expired process may return with the next generation only", () => {
    const record = registered(anInstance({ generation: 3 }));
    registry.remove(record, "expired", WALL_MS);
    expect(register(anInstance({ generation: 3 }))).toMatchObject({ atLeast: 4 });
    expect(registered(anInstance({ generation: 4 })).instance.generation).toBe(4);
  });

  test("an expired manual registration may return unchanged", () => {
    const byHand = anInstance({ generation: 0 });
    registry.remove(registered(byHand), "expired", WALL_MS);
    expect(registered(byHand).instance.generation).toBe(2);
  });

  test("a replaced process gets its instance id back when the newer process falls silent", () => {
    const old = anInstance({ registrationId: named("old") });
    registered(old);
    const successor = registered(anInstance({ registrationId: named("new") }));
    expect(() => registered({ ...old, generation: 2 })).toThrow();
    registry.suspect(successor, 1);
    expect(registered({ ...old, generation: 3 }).endpoint.state).toBe("healthy");
    expect(registry.renew(aLeaseKey("a", "new"), 2)).toBe("superseded");
  });

  test("renewing distinguishes unknown leases from superseded ones", () => {
    registered(anInstance({ registrationId: named("old") }));
    registered(anInstance({ registrationId: named("new") }));
    expect(registry.renew(aLeaseKey("a", "new"), 1)).toBe("renewed");
    expect(registry.renew(aLeaseKey("a"), 1)).toBe("renewed");
    expect(registry.renew(aLeaseKey("a", "old"), 1)).toBe("superseded");
    expect(registry.renew(aLeaseKey("b"), 1)).toBe("not-found");
  });
});

describe("operator decisions", () => {
  test("a drain still applies after the process reconnects, but not to a new process", () => {
    const record = registered(anInstance());
    expect(registry.setDraining(record, true)).toBe(1);
    registered(anInstance({ generation: 2, weight: 5 }));
    expect(registry.find(aLeaseKey("a"))?.endpoint).toMatchObject({ state: "draining", weight: 5 });
    registered(anInstance({ registrationId: named("r2") }));
    expect(registry.find(aLeaseKey("a"))?.endpoint).toMatchObject({
      state: "healthy",
      operatorRevision: 0,
    });
  });

  test("draining an instance that is already draining does not raise the revision", () => {
    const record = registered(anInstance());
    registry.setDraining(record, true);
    expect(registry.setDraining(record, true)).toBe(1);
    expect(registry.setDraining(record, false)).toBe(2);
  });
});

describe("a service's defaults", () => {
  const say = (policy: string) => ({ defaults: { protocol: "http1" as const, policy } });

  test("a service's defaults come from its oldest live registration", () => {
    const first = registered(anInstance({ id: "a" }), say("random"));
    registered(anInstance({ id: "b", registrationId: named("r2") }), say("peak_ewma"));
    const service = first.service;
    expect(service.defaults?.policy).toBe("random");
    expect(service.hasConflictingDefaults).toBe(true);
    registry.remove(first, "deregistered", WALL_MS);
    expect(service.defaults?.policy).toBe("peak_ewma");
    expect(service.hasConflictingDefaults).toBe(false);
    expect(changes.filter((change) => change.startsWith("policy"))).toEqual([
      "policy random",
      "policy peak_ewma",
    ]);
  });

  test("conflicting service defaults are still detected after the oldest instance has left", () => {
    const first = registered(anInstance({ id: "a" }), say("random"));
    registered(anInstance({ id: "b", registrationId: named("r2") }), say("random"));
    registry.remove(first, "deregistered", WALL_MS);
    registered(anInstance({ id: "c", registrationId: named("r3") }), say("peak_ewma"));
    expect(first.service.defaults?.policy).toBe("random");
    expect(first.service.hasConflictingDefaults).toBe(true);
  });

  test("a service's defaults are updated when its only instance registers different defaults", () => {
    const record = registered(anInstance(), say("random"));
    registered(anInstance({ generation: 2 }), say("peak_ewma"));
    expect(record.service.defaults?.policy).toBe("peak_ewma");
  });
});

test("a drained process that returns after an expiry is still drained", () => {
  const record = registered(anInstance({ id: "a", generation: 1 }));
  registry.setDraining(record, true);
  registry.remove(record, "expired", WALL_MS);
  const back = registered(anInstance({ id: "a", generation: 2 }));
  expect(back).toMatchObject({ isDraining: true, operatorRevision: 1 });
  expect(back.endpoint.state).toBe("draining");
  expect(registry.setDraining(back, false)).toBe(2);
});

describe("merging another replica's state", () => {
  const time = { nowMs: 0, wallMs: WALL_MS };
  const lease = aLeaseKey("a");
  const merge = (...state: ProcessState[]) =>
    registry.merge(lease.service, lease.instanceId, state, time);
  const over = (
    reason: "expired" | "deregistered",
    of: ProcessState = aProcessState(),
  ): ProcessState => {
    const generation = reason === "expired" ? 1 : FINAL_GENERATION;
    return {
      ...of,
      attachment: undefined,
      end: { generation, adoption: 0, reason, hlc: hlcAt(WALL_MS) },
    };
  };

  test("another replica's instance is served without a local lease", () => {
    expect(merge(aProcessState())).toEqual({ isNews: true, isOutdated: false });
    expect(merge(aProcessState())).toEqual({ isNews: false, isOutdated: false });
    expect(registry.find(lease)).toMatchObject({ isOwn: false, group: { ownerId: "them" } });
    expect([...registry.leases.groups()]).toEqual([]);
    expect(changes).toEqual(["+a r1 healthy"]);
  });

  test("merging an older state changes nothing, and reports that state as outdated", () => {
    merge(aProcessState({ generation: 2 }));
    expect(merge(aProcessState({ generation: 1 }))).toEqual({ isNews: false, isOutdated: true });
    expect(registry.find(lease)?.instance.generation).toBe(2);
  });

  test("a deregistration at another replica ends the local registration permanently", () => {
    registered(anInstance());
    merge(over("deregistered", { ...aProcessState(), firstHlc: 1 }));
    expect(changes).toEqual(["+a r1 healthy", "-a r1 deregistered"]);
    expect(register(anInstance({ generation: 2 })).kind).toBe("ended");
  });

  test("a lease moves to the replica to which its client reconnects", () => {
    const record = registered(anInstance());
    const { firstHlc } = record.process;
    merge(aProcessState({ generation: 2 }, { firstHlc }));
    expect(registry.find(lease)).toBe(record);
    expect(record).toMatchObject({ isOwn: false, isSuspect: false });
    registered(anInstance({ generation: 3 }));
    expect(record.isOwn).toBe(true);
  });

  test("a replica that has lost one of its own instances restores the instance from a peer", () => {
    merge(aProcessState({}, { owner: "us" }));
    expect(registry.find(lease)?.isOwn).toBe(true);
    expect([...registry.leases.groups()]).toHaveLength(1);
  });

  test("a drain received from another replica applies to a process that registers again later", () => {
    merge({ ...over("expired"), decision: { revision: 3, isDraining: true } });
    expect(registered(anInstance({ generation: 2 })).endpoint.state).toBe("draining");
  });

  test("merging a removal that is older than the retention time leaves no tombstone", () => {
    const hlc = hlcAt(WALL_MS - 2 * DEFAULT_RETENTION_MS);
    const end = { generation: FINAL_GENERATION, adoption: 0, reason: "evicted", hlc } as const;
    merge({ ...aProcessState(), attachment: undefined, end });
    expect(registry.tombstones.size).toBe(0);
  });
});

describe("a process that was superseded", () => {
  const old = () => anInstance({ registrationId: named("old"), generation: 2 });

  test("a replaced process can register again under a new registration id once the newer process has gone", () => {
    const first = registered(anInstance({ registrationId: named("old") }));
    const next = registered(anInstance({ registrationId: named("new") }));
    expect(register(old()).kind).toBe("superseded");
    registry.remove(next, "deregistered", WALL_MS);
    const back = registered(old(), { firstRegisteredHlc: first.firstRegisteredHlc });
    expect(back.instance.registrationId).not.toBe("old");
    expect(back.firstRegisteredHlc).toBeGreaterThan(first.firstRegisteredHlc);
    expect(changes.at(-1)).toBe(`+a ${back.instance.registrationId} healthy`);
  });

  test("an evicted process cannot register again", () => {
    registry.remove(registered(anInstance({ registrationId: named("old") })), "evicted", WALL_MS);
    expect(register(old()).kind).toBe("ended");
  });
});

test("repeating an expired manual registration creates a new process without the earlier drain", () => {
  const byHand = anInstance({ registrationId: named(""), generation: 0 });
  const record = registered(byHand);
  registry.setDraining(record, true);
  registry.remove(record, "expired", WALL_MS);
  expect(registered(byHand).endpoint.state).toBe("healthy");
});

test("a forged early timestamp does not make a registration the oldest", () => {
  const say = (policy: string) => ({ defaults: { protocol: "http1" as const, policy } });
  const first = registered(anInstance({ id: "a" }), say("random"));
  const made = { ...say("source_hash"), firstRegisteredHlc: 1 };
  registered(anInstance({ id: "b", registrationId: named("r2") }), made);
  expect(first.service.defaults?.policy).toBe("random");
});

test("services without instances do not count towards the service limit", () => {
  registry = newRegistry({ ...DEFAULT_REGISTRY_LIMITS, maxServices: 1 });
  const record = registered(anInstance({ service: "one" }));
  expect(register(anInstance({ service: "two" }))).toMatchObject({ kind: "limit" });
  registry.remove(record, "deregistered", WALL_MS);
  expect(register(anInstance({ service: "two" })).kind).toBe("registered");
});

test("repeating a manual registration renews its lease without a message to other replicas", () => {
  let writtenCount = 0;
  registry = aRegistry({ written: () => writtenCount++ });
  const byHand = anInstance({ registrationId: named(""), generation: 0 });
  for (let i = 0; i < 5; i++) registered(byHand);
  expect(writtenCount).toBe(1);
});
