import { ResourceHistory } from "../../../src/apps/control-plane/resources/core/resource-history.ts";
import { NatsFollower } from "../../../src/apps/control-plane/resources/io/nats-follower.ts";
import { patchMember } from "../breaks.ts";
import { jetStreamOf } from "../jetstream/sim-jetstream.ts";
import type { StreamContent } from "../jetstream/sim-stream.ts";
import { storeInvariantsOf } from "../jetstream/store-laws.ts";
import { runOperatorCall } from "../operator.ts";
import { PROMISED_ROLLBACK_DELAY_MS } from "../promised-limits.ts";
import type { SimProcess } from "../sim-process.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";

/** The interval between repairs, which gives replicas time to catch up. */
const REPAIR_EVERY_MS = 20_000;

/** Simulates JetStream being wiped or restored from a backup, and then repaired. Requires the `store` feature. */
export const RESTORES_FEATURE: SimFeature<"store_backup" | "store_restore" | "store_repair"> = {
  name: "restores",
  isIn: (seed) => seed % 12 === 7 || seed % 12 === 10,
  steps: { store_backup: 3, store_restore: 2, store_repair: 8 },
  faults: ["store_restore"],
  breaks: {
    /** Injected bug: a replica accepts the contents of a replaced stream without raising an alarm. */
    "store-fork": { violation: /r\d rolls back /, plant: plantTrust },
  },
  open(world) {
    const jetStream = jetStreamOf(world);
    let backup: StreamContent | undefined;
    /** The replica process that is running a repair. */
    let repairing: SimProcess | undefined;
    /** Whether a repair has begun since the latest restore. */
    let hadRepair = false;
    const repair = (): void => {
      if (repairing?.isAlive) return;
      repairing = repairAtAlarm(world, hadRepair, () => {
        repairing = undefined;
      });
      hadRepair ||= repairing !== undefined;
    };
    return {
      actions: {
        store_backup() {
          backup = jetStream.stream;
        },
        store_restore({ what }) {
          if (repairing?.isAlive) return false;
          const stream = what % 3 === 0 ? undefined : backup;
          world.say(`JetStream is restored to revision ${stream?.lastRevision ?? "none"}`);
          jetStream.replace(stream, what % 2 === 0);
          hadRepair = false;
          storeInvariantsOf(world).clearExpectations();
          return true;
        },
        store_repair: repair,
      },
      // After a restore, agents keep the lost resources for this long.
      moreTimeMs: PROMISED_ROLLBACK_DELAY_MS,
      heal() {
        world.timeline.after(REPAIR_EVERY_MS, function again() {
          repair();
          world.timeline.after(REPAIR_EVERY_MS, again);
        });
      },
    };
  },
};

/**
 * Repairs the store at a replica that reports a replaced stream, and expects that replica's resources to survive.
 * @param isRepeated whether an earlier repair may have succeeded already, without this replica having noticed yet
 * @returns the replica's process, if any
 */
function repairAtAlarm(
  world: SimulatedMesh,
  isRepeated: boolean,
  ended: () => void,
): SimProcess | undefined {
  const laws = storeInvariantsOf(world);
  const alarmed = world.replicas.filter(
    ({ plane, process }) =>
      process.isRunning && plane?.admin.policyStore.problemKind === "replaced",
  );
  // Prefer the replica that rejects the stream. Other replicas may raise the alarm only because their state differs.
  const distrusts = alarmed.find(
    ({ plane }) => plane?.resources.store.state.problemKind === "replaced",
  );
  const replica = distrusts ?? alarmed[0];
  const store = replica?.plane?.resources.store;
  if (replica === undefined || store === undefined) return undefined;
  world.say(
    `operator repairs at ${replica.name}: ${replica.plane?.admin.policyStore.problem.slice(0, 150)}`,
  );
  const [known, order] = [store.history.latest(), laws.count];
  laws.hasRepair = true;
  laws.clearExpectations();
  runOperatorCall(replica, async () => {
    let writes: number | undefined;
    try {
      writes = await store.shared?.repair();
    } catch (error) {
      // The restored resources leave no spare storage, so add storage as the error message advises.
      if (/storage is used up/.test(String(error))) jetStreamOf(world).capacityBytes *= 1.1;
      throw error;
    } finally {
      laws.clearExpectations();
      ended();
    }
    world.say(`${replica.name} has repaired`);
    // The changes that were confirmed since the earlier repair must stand.
    if (isRepeated && writes === 0) return;
    for (const revision of known) laws.expectInEffect(revision, order);
  });
  return replica.process;
}

function plantTrust(): () => void {
  const { check } = NatsFollower.prototype;
  return patchMember(NatsFollower.prototype, "check", async function (this: NatsFollower, bucket) {
    await check.call(this, bucket);
    if (this.alarm === "") return;
    [this.history, this.isSuspect] = [new ResourceHistory(), true];
    await check.call(this, bucket);
  });
}
