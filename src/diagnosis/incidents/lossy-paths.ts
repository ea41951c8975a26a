/** Finds the pairs of machines between which agents have measured packet loss. */
import { keepsGoingWrong, staysEjected, sumOf } from "./comparison.ts";
import { isErrorResponse } from "./culprits.ts";
import type { InstanceEvidence, MeshEvidence } from "./evidence.ts";
import type { FailingPath } from "./paths.ts";

export function findLossyPaths({ losses, services, census }: MeshEvidence): FailingPath[] {
  const pairs = [...Map.groupBy(losses, ({ from, to }) => [from, to].sort().join(" ")).values()]
    .map((ways) => ({ ways, counts: sumOf(ways.map(({ lost }) => lost)) }))
    .filter(({ counts }) => keepsGoingWrong(counts));
  if (pairs.length === 0) return [];
  // A machine or a pod that is gone also leaves packets unanswered.
  const { residents } = census(new Set(losses.map(({ to }) => to)));
  const alive = new Set(residents.filter(({ isSilent }) => !isSilent).map((one) => one.machine));
  return pairs.flatMap(({ ways, counts }): FailingPath[] => {
    const [first] = ways;
    if (first === undefined || !ways.every(({ to }) => alive.has(to))) return [];
    const machines = [first.from, first.to].sort() as [string, string];
    const isAffected = (one: InstanceEvidence): boolean =>
      machines.includes(one.machine) && keepsCallersWaiting(one);
    const affected = services.filter(({ instances }) => instances.some(isAffected));
    return [{ machines, services: affected.map(({ name }) => name), counts, sign: "packets" }];
  });
}

function keepsCallersWaiting(instance: InstanceEvidence): boolean {
  const { state, delayed, failed, cause } = instance;
  const isMute = (failed.bad > 0 || staysEjected(instance)) && !isErrorResponse(cause);
  return state === "serving" && (delayed.bad > 0 || isMute);
}
