import type { Random } from "../../../src/shared/core/random.ts";
import { pick } from "../nemesis/schedule.ts";
import { checkForeignCallers, checkForeignInstances, checkNoTransit } from "./checks/borders.ts";
import { checkOtherClients } from "./checks/other-clients.ts";
import { drainLastInstances, rollingDeploy, unannouncedDrain } from "./faults/drains.ts";
import { instanceOutage, type OutageKind } from "./faults/outages.ts";
import { loseRegion, partition } from "./faults/partitions.ts";
import { controlPlaneOutage, restartReplica } from "./faults/restarts.ts";
import { revokeCaller, revokeHost } from "./faults/revocations.ts";
import { remoteRollout } from "./faults/rollouts.ts";
import { rotateConnected } from "./faults/rotations.ts";
import { REGION_NAMES, type RegionName } from "./topology.ts";
import type { World } from "./world.ts";

/** A fault or a check. Its parameters are drawn in advance, so that `--only` does not change them. */
export interface Step {
  readonly name: string;
  run(world: World): Promise<unknown>;
}

function step<Args extends unknown[]>(
  action: (world: World, ...args: Args) => Promise<unknown>,
  ...args: Args
): Step {
  return { name: action.name, run: (world) => action(world, ...args) };
}

/** The steps that need no settled replica come first, and fill the 30 s until the replicas settle. */
export const SMALL_SCHEDULE: readonly Step[] = [
  step(instanceOutage, "us", "applications-killed", 0),
  step(revokeCaller, "eu"),
  step(checkForeignInstances),
  step(checkForeignCallers),
  step(checkNoTransit),
  step(checkOtherClients),
  step(unannouncedDrain, "us"),
];

export function scheduleOf(random: Random): Step[] {
  const shuffled = <T>(items: readonly T[]): T[] =>
    items
      .map((item) => ({ item, rank: random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item);
  const between = (least: number, most: number): number =>
    least + Math.round(random() * (most - least));
  const region = (): RegionName => pick(random, REGION_NAMES);
  const [silent, otherSilent] = shuffled<OutageKind>(["packets-dropped", "agents-frozen"]) as [
    OutageKind,
    OutageKind,
  ];
  const kinds = shuffled<OutageKind>(["applications-killed", "agents-killed", silent]);
  const [first, ...outages] = shuffled(REGION_NAMES).map((name, i) =>
    step(instanceOutage, name, kinds[i] as OutageKind, between(7_000, 9_000)),
  );
  const routable = shuffled(["us", "eu"]) as ["us" | "eu", "us" | "eu"];
  const rechecks: (() => Promise<void>)[] = [];
  const revokeCallers = async (world: World) =>
    rechecks.push(...(await Promise.all(REGION_NAMES.map((name) => revokeCaller(world, name)))));
  const checkStillRevoked = () => Promise.all(rechecks.map((check) => check()));
  const middle = shuffled<Step | Step[]>([
    ...outages,
    step(rollingDeploy, "edge"),
    step(rollingDeploy, pick(random, routable)),
    step(unannouncedDrain, pick(random, routable)),
    step(drainLastInstances, routable, between(0, 200)),
    step(partition, region(), random() < 0.5, between(7_000, 11_000)),
    step(loseRegion, region(), between(500, 3_000)),
    step(remoteRollout, region()),
    step(revokeCallers),
    // The rotation fills the 30 s in which the restarted replicas settle.
    [
      step(
        controlPlaneOutage,
        region(),
        pick<OutageKind>(random, [otherSilent, "applications-killed"]),
        7_000,
      ),
      step(restartReplica, between(0, 2), pick(random, ["SIGKILL", "SIGTERM"] as const)),
      step(rotateConnected, shuffled(REGION_NAMES)),
    ],
  ]);
  const borders = [step(checkForeignCallers), step(checkNoTransit)];
  return [
    step(checkForeignInstances),
    first as Step,
    ...borders,
    ...middle.flat(),
    ...borders,
    step(checkOtherClients),
    step(checkStillRevoked),
    step(revokeHost, region()),
  ];
}
