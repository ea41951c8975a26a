import { NO_METADATA } from "../../src/core/model/instance.ts";
import { splitServiceKey } from "../../src/core/model/names.ts";
import type { LeaseKey } from "../../src/core/registry/registry.ts";
import { SERVICE_KEYS } from "./services.ts";
import type { SimReplica } from "./sim-replica.ts";
import type { World } from "./world.ts";

/** Gives an instance a weight that none had before, and notes it once that is confirmed. */
export async function setWeight(
  world: World,
  { plane }: SimReplica,
  lease: LeaseKey,
): Promise<void> {
  if (plane === undefined) return;
  const { service, instanceId } = lease;
  const weight = ++world.lastWeight;
  const change = { ...splitServiceKey(service), instanceId, labels: NO_METADATA, weight };
  await plane.access.weights.set({ name: "operator", peer: "" }, change);
  world.say(`${service}/${instanceId} has weight ${weight}`);
  world.weights.set(`${service}/${instanceId}`, weight);
}

/** Every replica serves the last confirmed weight of each id, whichever process has the id now, and whatever its state. */
export function whyWeightIsLost({ replicas, weights }: World): string | undefined {
  for (const { name, plane } of replicas) {
    for (const key of SERVICE_KEYS) {
      for (const { id, weight } of plane?.discovery.find(key)?.endpoints() ?? []) {
        const wanted = weights.get(`${key}/${id}`) ?? weight;
        if (weight !== wanted) return `${name} gives ${key}/${id} weight ${weight}, not ${wanted}`;
      }
    }
  }
  return undefined;
}
