import { describe, expect, test } from "vitest";
import { quietLog } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../test/support/determinism/seeded-random.ts";
import { aLeaseKey, anInstance } from "../../test/support/registry/builders.ts";
import { aRegistry } from "../../test/support/registry/registry.ts";
import { FakeBusNetwork } from "../../test/support/replication/fake-bus-network.ts";
import { LeaseGroup } from "../registry/core/lease.ts";
import type { InstanceRecord } from "../registry/core/record.ts";
import type { Registry } from "../registry/core/registry.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import type { ReplicationMessage } from "./core/messages.ts";
import { Replicator } from "./replicator.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** Returns a fake codec that encodes each message as its index in a shared array. */
function numberCodec(): ReplicationCodec {
  const messages: ReplicationMessage[] = [];
  return {
    encode: (message) => new Uint8Array(Uint32Array.of(messages.push(message) - 1).buffer),
    decode: (bytes) => messages[new Uint32Array(bytes.slice().buffer)[0] ?? -1],
    strayOf: () => undefined,
  };
}

/** A registry with its replicator: a replica without streams. */
class Replica {
  readonly registry: Registry;
  readonly replicator: Replicator;
  readonly #clock: FakeClock;

  constructor(id: string, epoch: number, world: World) {
    const { clock, network, codec } = world;
    this.#clock = clock;
    this.registry = aRegistry(
      { written: (service, id) => this.replicator.written(service, id) },
      { self: { replicaId: id, epoch } },
    );
    this.replicator = new Replicator({
      clock,
      clusterClock: clock,
      codec,
      registry: this.registry,
      log: quietLog,
      address: "",
      bus: network.join(id),
      random: seededRandom(epoch),
      subjects: new ClusterSubjects("test"),
      origin: { replicaId: id, epoch },
      softwareVersion: "test",
      publish: () => this.replicator.publish(),
      flags: () => ({ isLeaving: false, isIsolated: false, isSettled: true }),
      heard: () => undefined,
      heardStray: () => undefined,
    });
    this.replicator.start();
  }

  register(id: string, process: string, generation: number): void {
    const time = { nowMs: this.#clock.nowMs(), wallMs: this.#clock.wallMs() };
    const registrationId = process as RegistrationId;
    const result = this.registry.register(
      { instance: anInstance({ id, registrationId, generation }), defaults: undefined },
      (leaseMs) => new LeaseGroup<InstanceRecord>(leaseMs, "session", time.nowMs),
      time,
    );
    if (result.kind !== "registered") throw new Error(result.message);
    this.replicator.publish();
  }

  end(id: string, reason: "deregistered" | "expired"): void {
    const record = this.registry.find(aLeaseKey(id));
    if (record === undefined) throw new Error(`there is no ${id}`);
    this.registry.remove(record, reason, this.#clock.wallMs());
    this.replicator.publish();
  }

  /** The served instances, each as `ID=REGISTRATION.GENERATION@OWNER`. */
  get view(): string[] {
    const records = this.registry.services.get(aLeaseKey("a").service)?.records.values() ?? [];
    return [...records]
      .map(({ instance: { id, registrationId, generation }, group }) => {
        return `${id}=${registrationId}.${generation}${group.ownerId === "" ? "" : `@${group.ownerId}`}`;
      })
      .sort();
  }
}

class World {
  readonly clock = new FakeClock();
  readonly codec = numberCodec();
  readonly network: FakeBusNetwork;
  #epoch = 0;

  constructor(seed: number) {
    this.network = new FakeBusNetwork({ clock: this.clock, random: seededRandom(seed) });
  }

  replica(id: string): Replica {
    return new Replica(id, ++this.#epoch, this);
  }

  /** Advances the clock in steps, and lets pending promises run between the steps. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.clock.advance(10);
      for (let i = 0; i < 20; i++) await null;
    }
  }
}

async function three(seed = 7) {
  const world = new World(seed);
  const replicas = ["one", "two", "three"].map((id) => world.replica(id)) as [
    Replica,
    Replica,
    Replica,
  ];
  await world.pass(3_000);
  return { world, replicas };
}

/** Returns the distinct instance lists that the replicas serve, ignoring owners, which each replica shows differently. */
const served = (replicas: readonly Replica[]) =>
  new Set(replicas.map(({ view }) => view.map((text) => text.split("@")[0]).join(" ")));

test("registrations and removals at one replica are replicated to all replicas", async () => {
  const { world, replicas } = await three();
  const [one, two, three_] = replicas;
  one.register("a", "p1", 1);
  two.register("b", "p2", 1);
  await world.pass(50);
  expect(one.view).toEqual(["a=p1.1", "b=p2.1@two"]);
  expect(three_.view).toEqual(["a=p1.1@one", "b=p2.1@two"]);
  one.end("a", "deregistered");
  await world.pass(50);
  expect(served(replicas)).toEqual(new Set(["b=p2.1"]));
});

test("an instance stays listed while its client moves to another replica", async () => {
  const { world, replicas } = await three();
  const [one, two, three_] = replicas;
  one.register("a", "p1", 1);
  await world.pass(50);
  two.register("a", "p1", 2);
  for (let i = 0; i < 10; i++) {
    await world.pass(10);
    expect(three_.view).toHaveLength(1);
  }
  expect([one.view, two.view, three_.view]).toEqual([["a=p1.2@two"], ["a=p1.2"], ["a=p1.2@two"]]);
  one.register("a", "p1", 3);
  await world.pass(50);
  expect(three_.view).toEqual(["a=p1.3@one"]);
});

test("a deregistration at a replica that does not own the instance removes the instance at all replicas", async () => {
  const { world, replicas } = await three();
  const [one, two, three_] = replicas;
  one.register("a", "p1", 1);
  await world.pass(50);
  three_.end("a", "deregistered");
  await world.pass(50);
  expect(served(replicas)).toEqual(new Set([""]));
  expect(() => two.register("a", "p1", 9)).toThrow();
});

test("a new process can take over an instance id by registering at a different replica", async () => {
  const { world, replicas } = await three();
  const [one, two] = replicas;
  one.register("a", "old", 5);
  await world.pass(50);
  two.register("a", "new", 1);
  await world.pass(50);
  expect(served(replicas)).toEqual(new Set(["a=new.1"]));
});

describe("after a fault", () => {
  test("replicas catch up on the changes lost during a bus outage", async () => {
    const { world, replicas } = await three();
    const [one, two] = replicas;
    one.register("a", "p1", 1);
    two.register("b", "p2", 1);
    await world.pass(50);
    world.network.outage();
    one.end("a", "deregistered");
    one.register("c", "p3", 1);
    two.register("b", "p2", 2);
    await world.pass(5_000);
    expect(served(replicas).size).toBe(3);
    world.network.restore();
    await world.pass(5_000);
    expect(served(replicas)).toEqual(new Set(["b=p2.2 c=p3.1"]));
    expect(replicas.every(({ replicator }) => replicator.hasAllKnownChanges)).toBe(true);
  });

  test("when both sides of a partition register the same instance id, the later registration wins afterwards", async () => {
    const { world, replicas } = await three();
    const [one, two] = replicas;
    world.network.partition(["one"], ["two", "three"]);
    one.register("a", "left", 1);
    await world.pass(10);
    two.register("a", "right", 1);
    await world.pass(5_000);
    expect(served(replicas).size).toBe(2);
    world.network.calm();
    await world.pass(10_000);
    expect(served(replicas)).toEqual(new Set(["a=right.1"]));
    expect(one.view).toEqual(["a=right.1@two"]);
  });

  test("a drain made during a partition still applies afterwards, even if the sides saw different restarts", async () => {
    const { world, replicas } = await three();
    const [one, two] = replicas;
    one.register("a", "p1", 1);
    await world.pass(50);
    world.network.partition(["one"], ["two", "three"]);
    one.end("a", "deregistered");
    one.register("a", "p2", 1);
    const drained = one.registry.find(aLeaseKey("a"));
    if (drained === undefined) throw new Error("there is no a");
    expect(one.registry.setDraining(drained, true)).toBe(1);
    // At this replica, p2 replaces p1, which is still registered.
    two.register("a", "p2", 2);
    world.network.calm();
    await world.pass(10_000);
    const endpoints = replicas.map(({ registry }) => registry.find(aLeaseKey("a"))?.endpoint);
    const told = { registrationId: "p2", state: "draining", operatorRevision: 1 };
    expect(endpoints).toMatchObject([told, told, told]);
  });

  const SEEDS = Array.from({ length: 25 }, (_, i) => i + 1);
  test.each(SEEDS)(
    "replicas converge despite lost, duplicated and reordered messages: seed %i",
    async (seed) => {
      const { world, replicas } = await three(seed);
      world.network.everyLink({ dropShare: 0.2, duplicateShare: 0.2, reorderShare: 0.2 });
      const random = seededRandom(seed * 31);
      for (let i = 1; i <= 200; i++) {
        const replica = replicas[i % 3];
        const id = `i${Math.floor(random() * 20)}`;
        const held = replica?.registry.find(aLeaseKey(id));
        // Only the owner can expire a lease, but any replica can receive a deregistration.
        const reason = held?.isOwn === true && random() < 0.5 ? "expired" : "deregistered";
        if (held !== undefined && random() < 0.4) replica?.end(id, reason);
        else replica?.register(id, `p${i}`, 1);
        await world.pass(20);
      }
      world.network.calm();
      await world.pass(20_000);
      expect(served(replicas).size).toBe(1);
      expect([...served(replicas)][0]?.length).toBeGreaterThan(0);
      expect(replicas.every(({ replicator }) => replicator.hasAllKnownChanges)).toBe(true);
    },
  );

  test("a restarted replica receives all instances, including its own", async () => {
    const { world, replicas } = await three();
    const [one, two, three_] = replicas;
    one.register("a", "p1", 1);
    two.register("b", "p2", 1);
    await world.pass(50);
    one.replicator.stop();
    const again = world.replica("one");
    await world.pass(5_000);
    expect(again.view).toEqual(["a=p1.1", "b=p2.1@two"]);
    expect(three_.view).toEqual(["a=p1.1@one", "b=p2.1@two"]);
    again.register("a", "p1", 2);
    await world.pass(50);
    expect(served([again, two, three_])).toEqual(new Set(["a=p1.2 b=p2.1"]));
  });
});

test("undecodable messages on the replication subjects are counted and ignored", async () => {
  const { world, replicas } = await three();
  const stranger = world.network.join("stranger");
  await world.pass(1_000);
  const subjects = new ClusterSubjects("test");
  stranger.publish(subjects.of("delta", "one"), Uint8Array.of(255, 255, 255, 255));
  stranger.publish(subjects.of("hb", "x"), new Uint8Array());
  await world.pass(50);
  expect(replicas.map(({ replicator }) => replicator.garbageCount)).toEqual([2, 2, 2]);
});
