/** Finds the pairs of machines between which agents have measured packet loss. */
import type { LossEvidence } from "../../telemetry/core/health/packet-losses.ts";
import { type Counts, keepsGoingWrong, staysEjected, sumOf } from "./comparison.ts";
import { isErrorResponse } from "./culprits.ts";
import type { InstanceEvidence, MeshEvidence } from "./evidence.ts";
import type { FailingPath } from "./paths.ts";

export function findLossyPaths({ losses, services, census }: MeshEvidence): FailingPath[] {
  const pairs = [
    ...Map.groupBy(losses, ({ from, to }) => [from, to].sort().join(" ")).values(),
  ].filter((ways) => ways.some(({ lost }) => lost.bad > 1));
  if (pairs.length === 0) return [];
  // A machine or a pod that is gone, or was down, also leaves packets unanswered.
  const { residents } = census(new Set(losses.map(({ to }) => to)));
  const working = Map.groupBy(
    residents.filter(({ isSilent, isUnhealthy }) => !isSilent && !isUnhealthy),
    ({ machine }) => machine,
  );
  const wasUp = ({ to, lost }: LossEvidence): boolean =>
    working.get(to)?.some(({ ageMs }) => ageMs > lost.sinceLastMs) === true;
  return pairs.flatMap((pair): FailingPath[] => {
    const ways = pair.filter(wasUp);
    const [first, counts] = [ways[0], countsOf(ways)];
    if (first === undefined || !keepsGoingWrong(counts)) return [];
    const machines = [first.from, first.to].sort() as [string, string];
    const isAffected = (one: InstanceEvidence): boolean =>
      machines.includes(one.machine) && keepsCallersWaiting(one);
    const affected = services.filter(({ instances }) => instances.some(isAffected));
    return [{ machines, services: affected.map(({ name }) => name), counts, sign: "packets" }];
  });
}

function countsOf(ways: readonly LossEvidence[]): Counts {
  return sumOf(ways.map(({ lost }) => lost));
}

function keepsCallersWaiting(instance: InstanceEvidence): boolean {
  const { state, delayed, failed, cause } = instance;
  const isMute = (failed.bad > 0 || staysEjected(instance)) && !isErrorResponse(cause);
  return state === "serving" && (delayed.bad > 0 || isMute);
}
