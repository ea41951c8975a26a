import { expect, test } from "vitest";
import { anInstance } from "../../../test/support/registry/builders.ts";
import { aProcessState } from "../../../test/support/registry/registry.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { RegisterInput } from "./admission.ts";
import { LeaseGroup } from "./lease.ts";
import { chooseRegistrationId } from "./process-order.ts";
import { Registry } from "./registry.ts";

const START_MS = 1_700_000_000_000;
const KEY = serviceKey("default", "orders");
const ID = "a" as InstanceId;

const QUIET = { upserted() {}, removed() {}, serviceChanged() {}, written() {}, handedOver() {} };

/** A replica without contact with other replicas. */
class Replica {
  readonly registry: Registry;
  recentPauseMs = 0;

  constructor(replicaId: string) {
    const others = {
      hearsAll: () => false,
      hearsEveryone: () => false,
      hasClockWitness: () => false,
      mayLackMs: () => Number.POSITIVE_INFINITY,
      recentPauseMs: () => this.recentPauseMs,
    };
    this.registry = new Registry(QUIET, { self: { replicaId, epoch: 1 }, others });
  }

  get record() {
    return this.registry.services.get(KEY)?.records.get(ID);
  }

  /** The served application version, which these tests encode as the port number. */
  get version(): number | undefined {
    return this.record?.instance.ports[0]?.port;
  }

  register(port: number, second: number, more: Partial<RegisterInput> = {}, id = `v${port}`) {
    const ports = [{ name: "http", port, protocol: "http1" }] as const;
    const instance = anInstance({ id: ID, registrationId: id as RegistrationId, ports });
    const input = { instance, defaults: undefined, ...more };
    return this.registry.register(input, (ms) => new LeaseGroup(ms, "", 0), at(second)).kind;
  }

  deregister(second: number): void {
    if (this.record) this.registry.remove(this.record, "deregistered", at(second).wallMs);
  }

  hear({ registry }: Replica): void {
    this.registry.merge(KEY, ID, registry.stateOf(KEY, ID), at(100));
  }
}

function at(second: number) {
  return { nowMs: 1_000 * second, wallMs: START_MS + 1_000 * second };
}

test.each([
  ["a lease token", { firstRegisteredHlc: 1_024 * at(1).wallMs }],
  ["the age of its first attempt", { unansweredMs: 2_000 }],
])(
  "a process that moves to another replica and presents %s does not displace a newer process",
  (_, claim) => {
    const [one, two] = [new Replica("one"), new Replica("two")];
    two.register(2, 2);
    one.register(1, 3, claim);
    two.hear(one);
    expect(two.version).toBe(2);
  },
);

test("a replaced process that registers again does not displace a process that started later", () => {
  const [one, two] = [new Replica("one"), new Replica("two")];
  one.register(1, 1);
  one.register(2, 2);
  two.register(3, 3);
  one.deregister(4);
  expect(one.register(1, 5)).toBe("registered");
  one.hear(two);
  expect(one.version).toBe(3);
});

test.each([
  [1, 2],
  [2, 1],
])(
  "when two replaced processes register again (version %d, then %d), the newer one gets the instance id",
  (...order) => {
    const one = new Replica("one");
    for (const version of [1, 2, 3]) one.register(version, version);
    one.deregister(4);
    for (const version of [...order, ...order]) one.register(version, 5);
    expect(one.version).toBe(2);
  },
);

test("an older process that is new to this replica can register only after the newer process has ended", () => {
  const one = new Replica("one");
  one.register(2, 2);
  const claim = { firstRegisteredHlc: 1_024 * at(1).wallMs };
  expect(one.register(1, 3, claim)).toBe("superseded");
  one.deregister(4);
  expect(one.register(1, 5, claim)).toBe("registered");
});

test.each([
  ["its first id", false],
  ["the id of its return", true],
])(
  "a restarted process does not get the id of a predecessor with the same address and date, which has %s",
  (_, hasReturned) => {
    const [one, two] = [new Replica("one"), new Replica("two")];
    // Each replica dates its next process just after this one, which is an hour ahead.
    one.register(1, 3_600, {}, "ahead");
    one.registry.hlc.rewind(at(1).wallMs);
    two.hear(one);
    one.register(1, 101, {}, "stopped");
    if (hasReturned) {
      one.register(2, 102);
      one.deregister(103);
      one.register(1, 104, {}, "stopped");
    }
    two.register(1, 105, {}, "restarted");
    one.hear(two);
    expect(one.register(1, 106, {}, "restarted")).toBe("superseded");
    one.deregister(107);
    expect(one.register(1, 108, {}, "restarted")).toBe("registered");
  },
);

test("a process that repeats its return keeps the id that a replica of 0.4.0 gave it", () => {
  const [old, upgraded] = [new Replica("old"), new Replica("upgraded")];
  old.register(1, 1);
  const startHlc = old.record?.firstRegisteredHlc ?? 0;
  old.register(2, 2);
  old.deregister(3);
  const returnedId = `derived-r${startHlc.toString(36).padStart(11, "0")}9f86d081884c7d65`;
  old.register(1, 4, {}, returnedId);
  upgraded.hear(old);
  expect(upgraded.register(1, 101, { firstRegisteredHlc: startHlc })).not.toBe("superseded");
  expect(upgraded.record?.instance.registrationId).toBe(returnedId);
});

test("a lease token from the future is rejected by a replica that cannot verify its clock", () => {
  const claim = { firstRegisteredHlc: 1_024 * at(3_600).wallMs };
  expect(new Replica("one").register(1, 1, claim)).toBe("undated");
});

test("just after a pause, a replica lets no process of unknown age take an id that is in use", () => {
  const one = new Replica("one");
  one.recentPauseMs = 3_000;
  expect(one.register(1, 1)).toBe("registered");
  expect(one.register(1, 2)).toBe("registered");
  expect(one.register(2, 3)).toBe("undated");
  expect(one.register(2, 4, { firstRegisteredHlc: 1_024 * at(3).wallMs })).toBe("registered");
});

test("a silent process keeps its instance id while it may be attached to an unreachable replica", () => {
  const one = new Replica("one");
  one.register(1, 1);
  one.register(2, 2);
  if (one.record) one.registry.suspect(one.record, 3_000);
  expect(one.register(1, 4)).toBe("superseded");
});

test.each([
  ["after", 3, 1],
  ["before", 1.5, undefined],
])(
  "replicas agree when one repeats a manual registration %s the other deregisters it",
  (_, second, version) => {
    const [one, two] = [new Replica("one"), new Replica("two")];
    one.register(1, 1, {}, "");
    two.hear(one);
    two.deregister(2);
    one.register(1, second, {}, "");
    one.hear(two);
    two.hear(one);
    expect([one.version, two.version]).toEqual([version, version]);
  },
);

test.each([true, false])(
  "an older process takes the instance id from a drained, disconnected one only if all replicas are reachable (%s)",
  (hearsAll) => {
    const drained = aProcessState(
      { registrationId: "later" as RegistrationId },
      { firstHlc: 2_000, attachment: undefined },
    );
    const instance = anInstance({ registrationId: "earlier" as RegistrationId });
    const claim = { firstHlc: 1_000, hearsAll: () => hearsAll };
    const { returnsAtHlc } = chooseRegistrationId(
      serviceKey("default", "orders"),
      instance,
      [drained],
      claim,
    );
    expect(returnsAtHlc).toBe(hearsAll ? 2_001 : undefined);
  },
);
