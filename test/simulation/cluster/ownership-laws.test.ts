import { expect, test } from "vitest";
import { LeaseGroup } from "../../../src/registry/core/lease.ts";
import type { InstanceRecord } from "../../../src/registry/core/record.ts";
import type { Registry } from "../../../src/registry/core/registry.ts";
import { Replicator } from "../../../src/replication/replicator.ts";
import { ReplicationWire } from "../../../src/replication/wire/replication.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { ClusterSubjects } from "../../../src/shared/nats/core/subjects.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { PROPERTY_SEED } from "../../support/harness/property-seed.ts";
import { aLeaseKey, anInstance } from "../../support/registry/builders.ts";
import { aRegistry } from "../../support/registry/registry.ts";
import { FakeBusNetwork } from "../../support/replication/fake-bus-network.ts";

const NAMES = ["one", "two", "three", "four"] as const;
const QUICK_SEEDS = [PROPERTY_SEED, PROPERTY_SEED + 1];

const FULL_SEEDS = Array.from({ length: 40 }, (_, i) => PROPERTY_SEED + 2 + i);

/** The time to wait for convergence, including the time for a new owner to claim a released registration. */
const SETTLED_MS = 45_000;

class World {
  readonly clock = new FakeClock();
  readonly random: () => number;
  readonly network: FakeBusNetwork;
  readonly replicas: Replica[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.network = new FakeBusNetwork({ clock: this.clock, random: seededRandom(seed + 1_000) });
    for (const name of NAMES) this.replicas.push(new Replica(name, this));
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.clock.advance(10);
      for (let i = 0; i < 20; i++) await null;
    }
  }

  pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.random() * of.length)] as T;
  }

  chance(share: number): boolean {
    return this.random() < share;
  }
}

/** A registry with its replicator, on which the test performs random operations. */
class Replica {
  readonly name: string;
  readonly registry: Registry;
  readonly replicator: Replicator;
  readonly #world: World;

  constructor(name: string, world: World) {
    this.name = name;
    this.#world = world;
    const { clock, network } = world;
    this.registry = aRegistry(
      { written: (service, id) => this.replicator.written(service, id) },
      { self: { replicaId: name, epoch: 1 } },
    );
    this.replicator = new Replicator({
      clock,
      clusterClock: clock,
      registry: this.registry,
      log: quietLog,
      address: "",
      bus: network.join(name),
      codec: new ReplicationWire("test"),
      random: world.random,
      subjects: new ClusterSubjects("test"),
      origin: { replicaId: name, epoch: 1 },
      softwareVersion: "test",
      publish: () => this.replicator.publish(),
      flags: () => ({ isLeaving: false, isIsolated: false, isSettled: true }),
      heard: () => undefined,
      heardStray: () => undefined,
    });
    this.replicator.start();
  }

  /** Performs one random operation of a client, an operator, a lease timer or an adopting replica. */
  act(processes: Map<string, number>): void {
    const { clock } = this.#world;
    const records = [
      ...(this.registry.services.get(aLeaseKey("a").service)?.records.values() ?? []),
    ];
    const record = records.length === 0 ? undefined : this.#world.pick(records);
    const deed = this.#world.random();
    if (record === undefined || deed < 0.35) this.#register(processes);
    else if (deed < 0.45) this.#end(record, "deregistered");
    else if (deed < 0.55 && record.isOwn) this.#end(record, "expired");
    else if (deed < 0.75 && !record.isOwn) {
      this.registry.adopt(record, this.registry.unowned.group, clock.nowMs());
    } else if (deed < 0.85) this.registry.setDraining(record, !record.isDraining);
    else if (record.isOwn) this.registry.suspect(record, clock.nowMs());
    this.replicator.publish();
  }

  /** The sorted instances, each as `id process.generation+adoption revision state@owner`. */
  get view(): string[] {
    const records = this.registry.services.get(aLeaseKey("a").service)?.records.values() ?? [];
    return [...records]
      .map((record) => {
        const { registrationId, generation } = record.instance;
        const owner = record.group.ownerId || this.name;
        const operator = `${record.operatorRevision}${record.isDraining ? "d" : ""}`;
        return `${record.id} ${registrationId}.${generation}+${record.adoption} ${operator} ${record.endpoint.state}@${owner}`;
      })
      .sort();
  }

  /** Registers a known process with its next generation, or sometimes a new process that takes over an id. */
  #register(processes: Map<string, number>): void {
    const { clock, pick, chance } = {
      clock: this.#world.clock,
      pick: (of: readonly string[]) => this.#world.pick(of),
      chance: (share: number) => this.#world.chance(share),
    };
    const known = [...processes.keys()];
    const isNew = known.length === 0 || chance(0.3);
    const process = isNew
      ? `i${Math.floor(this.#world.random() * 6)}-p${known.length}`
      : pick(known);
    const generation = (processes.get(process) ?? 0) + 1;
    processes.set(process, generation);
    const id = process.slice(0, process.indexOf("-"));
    const registrationId = process as RegistrationId;
    const time = { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
    this.registry.register(
      { instance: anInstance({ id, registrationId, generation }), defaults: undefined },
      (leaseMs) => new LeaseGroup<InstanceRecord>(leaseMs, "", time.nowMs),
      time,
    );
  }

  #end(record: InstanceRecord, reason: "deregistered" | "expired"): void {
    const { clock } = this.#world;
    this.registry.remove(record, reason, clock.wallMs());
  }
}

function disturb(world: World): void {
  const { network, random } = world;
  const pick = () => world.pick(NAMES);
  network.everyLink({
    dropShare: random() * 0.4,
    duplicateShare: random() * 0.3,
    reorderShare: random() * 0.3,
    isCut: false,
  });
  if (world.chance(0.5)) network.link(pick(), pick()).isCut = true;
  if (world.chance(0.3)) network.partition([pick()], [...NAMES]);
}

async function expectConvergence(seed: number): Promise<void> {
  const world = new World(seed);
  await world.pass(2_000);
  const processes = new Map<string, number>();
  for (let i = 0; i < 120; i++) {
    if (i % 20 === 0) disturb(world);
    world.pick(world.replicas).act(processes);
    await world.pass(world.chance(0.1) ? 2_000 : 20);
  }
  world.network.calm();
  await world.pass(SETTLED_MS);
  const [first, ...others] = world.replicas.map(({ view }) => view);
  for (const view of others) expect(view).toEqual(first);
  expect(world.replicas.every(({ replicator }) => replicator.hasAllKnownChanges)).toBe(true);
}

test.each(QUICK_SEEDS)(
  "replicas converge after random operations and network faults: seed %i",
  expectConvergence,
);

test.each(FULL_SEEDS)(
  "replicas converge after random operations and network faults: seed %i [full]",
  expectConvergence,
);
