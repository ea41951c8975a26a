import type { LeaseKey } from "../../../src/registry/core/registry.ts";
import { chooseInstance, runOperatorCall } from "../operator.ts";
import type { PlanStep } from "../plan.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";

const OPERATOR = { name: "operator", peer: "" };

/** Operators start and end the maintenance of instance ids. In the end, exactly the stored records keep instances out. */
export const MAINTENANCE_FEATURE: SimFeature<"start_maintenance" | "end_maintenance"> = {
  name: "maintenance",
  isIn: (seed) => seed % 7 === 3,
  steps: { start_maintenance: 6, end_maintenance: 5 },
  open(world) {
    const targets: LeaseKey[] = [];
    return {
      actions: {
        start_maintenance: (step) => start(world, step, targets),
        end_maintenance: (step) => end(world, step, targets),
      },
      whyNotConverged: () => whyWrong(world),
    };
  },
};

function start(world: SimulatedMesh, { who, what }: PlanStep, targets: LeaseKey[]): void {
  const { replica, lease: target } = chooseInstance(world, who, what) ?? {};
  if (replica === undefined || target === undefined) return;
  targets.push(target);
  world.say(`operator starts the maintenance of ${target.instanceId}`);
  runOperatorCall(replica, async () => {
    await replica.plane?.access.maintenance.start(
      OPERATOR,
      { target, reason: "" },
      0,
      new AbortController().signal,
    );
  });
}

function end(world: SimulatedMesh, { who, what }: PlanStep, targets: readonly LeaseKey[]): void {
  const [replica, target] = [
    world.replicas[who % world.replicas.length],
    targets[what % targets.length],
  ];
  if (replica === undefined || target === undefined) return;
  world.say(`operator ends the maintenance of ${target.instanceId}`);
  for (const { plane } of world.replicas) {
    const entry = world.ledger.find(
      plane?.registry.records.find({ ...target, registrationId: "" })?.instance.registrationId ??
        "",
    );
    if (entry !== undefined) entry.undrainedAtMs = world.timeline.nowMs;
  }
  runOperatorCall(
    replica,
    async () => void (await replica.plane?.access.maintenance.end(OPERATOR, target)),
  );
}

function whyWrong({ replicas }: SimulatedMesh): string | undefined {
  for (const { name, plane } of replicas) {
    const specs = plane?.resources.store.history
      .list()
      .flatMap(({ key, spec }) => (key.startsWith("Maintenance/") ? JSON.parse(spec ?? "") : []));
    for (const { key, records } of plane?.registry.records.services.values() ?? [])
      for (const { id, isDraining, process } of records.values()) {
        const isStored = specs?.some(({ service, instance }) => service === key && instance === id);
        if (isStored && !isDraining) return `${name} serves ${key}/${id}, which is in maintenance`;
        if (!isStored && isDraining && process.decision.maintenanceRevision !== undefined)
          return `${name} keeps ${key}/${id} out after its maintenance`;
      }
  }
  return undefined;
}
