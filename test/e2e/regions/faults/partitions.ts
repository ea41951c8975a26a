import { rm } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import type { Flow, Situation } from "../history.ts";
import { SLOW } from "../load.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import { importersOf, REGION_NAMES, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";
import { drainSafely, retire } from "./drains.ts";
import { rotateRepeatedly } from "./rotations.ts";

/** The time that a drain takes without regions: one slow request, and the reports of the agents. */
const USUAL_DRAIN_MS = SLOW.holdMs + 700;

/** The default of `--settle-after`, and time for the replicas to meet. */
const SETTLE_MS = 35_000;

/** Agents and replicas save their lists 2 s after a change, so an earlier crash restores older lists. */
export const SAVED_MS = 2_500;

/** Checks for a period that the imports keep listing the hosts that run at its start. */
export async function expectImportsKept(
  world: World,
  situation: Situation,
  forMs: number,
  importers: readonly RegionName[] = REGION_NAMES,
): Promise<void> {
  const hosts = REGION_NAMES.flatMap((name) => world.hostsOf(name));
  const wrong = new Set<string>();
  for (
    const untilMs = world.observer.nowMs() + forMs;
    world.observer.nowMs() < untilMs;
    await delay(500)
  )
    for (const one of await world.wrongImports(importers, hosts)) wrong.add(one);
  world.observer.expect(situation, wrong.size === 0, [...wrong].join(", "));
}

/** @returns a function that ends the partition, and waits for the lists and the requests */
function isolate(
  world: World,
  name: RegionName,
  isOneWay = false,
): (situation: Situation) => Promise<void> {
  const { observer, load, environment } = world;
  const crosses = ({ from, to }: Flow): boolean =>
    to === name || (from === name && to !== undefined);
  const endFailures = observer.tolerate("failure", crosses);
  const heal = environment.network.isolate(name, isOneWay);
  return async (situation) => {
    heal();
    await observer.expectWithin("outage/lists-agree", LIMITS_MS.agreement, "the lists agree", () =>
      world.wrongImports(),
    );
    await observer.expectWithin(
      situation,
      PATIENCE_MS,
      "requests cross the border",
      load.pending(crosses),
    );
    endFailures();
  };
}

/** A drain waits 30 s for an agent that has vanished, whether or not its region is isolated. */
const LOST_AGENT_MS = 32_000;

/** Isolates a region, which meanwhile registers and drains instances. */
export async function partition(
  world: World,
  name: RegionName,
  isOneWay: boolean,
  forMs: number,
): Promise<void> {
  const { observer } = world;
  const [old] = world.hostsOf(name);
  await old.region.settled();
  const killedAtMs = world.agentsKilledAtMs.get(name) ?? Number.NEGATIVE_INFINITY;
  await delay(Math.max(0, killedAtMs + LOST_AGENT_MS - observer.nowMs()));
  observer.fault(
    "independence",
    `${isOneWay ? "one-way" : "full"} partition of ${name} for ${forMs} ms`,
  );
  const reconnect = isolate(world, name, isOneWay);
  // A TCP connection that the partition has cut is an open foreign request, which may hold a drain.
  const drains = (["orders", "stock"] as const).map(async (service) => {
    const tookMs = await drainSafely(world, "independence/isolated-drain", old, service);
    observer.expect(
      "independence/isolated-drain",
      tookMs <= USUAL_DRAIN_MS + LIMITS_MS.drainNotice,
      `the drain of ${service} took ${tookMs} ms`,
    );
  });
  await Promise.all([
    expectImportsKept(world, "outage/imports-kept", forMs),
    Promise.all(drains).then(() => world.addHost(name)),
  ]);
  await Promise.all([retire(world, old), reconnect("independence/isolated-drain")]);
}

/** Kills all processes of a region behind a partition. The region restarts and rotates its CA before it is reconnected. */
export async function loseRegion(world: World, name: RegionName, forMs: number): Promise<void> {
  const { observer, load } = world;
  const region = world.regions[name];
  const [old] = world.hostsOf(name);
  const programs = [
    ...world.hostsOf(name).map(({ agent }) => agent),
    ...(name === "edge" ? [world.relay] : []),
  ];
  observer.fault("independence", `loss of ${name} for ${forMs} ms`);
  const reconnect = isolate(world, name);
  await delay(SAVED_MS);
  const [startCallers] = await Promise.all([
    world.killCallers(name),
    region.kill(),
    ...programs.map((one) => one.end("SIGKILL")),
  ]);
  await expectImportsKept(world, "outage/imports-kept", forMs, importersOf(name));
  await region.start();
  const unsettled = async (): Promise<string[]> =>
    (await delay(500)
      .then(() => region.isSettled())
      .catch(() => false))
      ? []
      : [name];
  const settled = observer.expectWithin(
    "independence/isolated-start",
    SETTLE_MS,
    "the isolated region settles",
    unsettled,
  );
  await rotateRepeatedly(world, region);
  await region.apply({ kind: "Policy", name: "vault", spec: { minInstances: 1 } });
  await Promise.all(programs.map((one) => one.start()));
  // Without its own file, the agent can get the imports only from the files of the restarted replicas.
  await rm(region.path(`${name}-agent`, "last-known-good"));
  await startCallers();
  await observer.expectWithin(
    "independence/isolated-start",
    LIMITS_MS.return,
    "local requests work",
    load.pending(({ from, to }) => from === name && to === undefined),
  );
  await expectImportsKept(world, "outage/imports-restored", 1_000);
  await Promise.all([world.addHost(name), settled]);
  await retire(world, old);
  await reconnect("rotation/catch-up");
}
