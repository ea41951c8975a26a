import { copyFile, rename } from "node:fs/promises";
import { admits } from "../checks/probes.ts";
import type { Situation } from "../history.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import { Region } from "../region.ts";
import { IMPORTS, PORTS, REGION_NAMES, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";
import { expectImportsKept } from "./partitions.ts";
import { finishRotation } from "./rotations.ts";

/** Covers two exchanges of trust data. */
const EXCHANGES_MS = 4_500;

/** The regions with one replica. */
type Standalone = Exclude<RegionName, "us">;

/** Restores a backup beside the running region, gives the copy its own root, and then resumes it by mistake. */
export async function restoreCopy(world: World, name: Standalone): Promise<void> {
  const { observer, environment } = world;
  const original = world.regions[name];
  const copy = new Region(environment, name, 1, {
    label: `${name}-copy`,
    portOffset: PORTS.copy - PORTS.grpc,
  });
  observer.fault("trust", `restore of a copy of ${name}, which rotates its CA`);
  await original.weir("backup", original.path("backup"));
  await restore(copy, original.stateDir);
  await copy.found();
  await finishRotation(copy);
  await copy.weir("ca", "rotate");
  await finishRotation(copy);
  await expectNoEffect(world, copy);
  observer.fault("trust", `resumption of the copy while ${name} runs`);
  await copy.weir("region", "resume");
  await observer.expectWithin(
    "trust/restored-copy",
    PATIENCE_MS,
    "the conflict is reported",
    async () => {
      const unaware = IMPORTS[name].map(async (other) => {
        const links = await world.regions[other].links();
        return links.some((link) => link.name === name && link.conflict !== "") ? [] : [other];
      });
      return (await Promise.all(unaware)).flat();
    },
  );
  await expectNoEffect(world, copy);
  await copy.kill();
}

async function expectNoEffect(world: World, copy: Region): Promise<void> {
  await expectImportsKept(world, "trust/restored-copy", EXCHANGES_MS);
  await expectUnconnected(world, copy);
  const identity = await copy.newIdentity("web");
  for (const [host] of IMPORTS[copy.name].map((other) => world.hostsOf(other)))
    world.observer.expectRefused(
      "trust/restored-copy",
      await admits(host, "orders", identity),
      `the root of the copy at ${host.name}`,
    );
  await expectLinks(world, "trust/restored-copy", 0);
}

/** Replaces a control plane with the current release, which restores the backup of the former release. */
export async function restoreAndResume(world: World, name: Standalone): Promise<void> {
  const { observer, load } = world;
  const region = world.regions[name];
  observer.fault("outage", `loss, restore and resumption of the control plane of ${name}`);
  await region.weir("backup", region.path("backup"));
  await region.kill();
  await rename(region.stateDir, region.path("lost-state"));
  region.release = undefined;
  await restore(region, region.path("lost-state"));
  await region.start();
  await expectImportsKept(world, "outage/imports-kept", EXCHANGES_MS);
  await expectUnconnected(world, region);
  await region.weir("region", "resume");
  await expectLinks(world, "outage/lists-agree", PATIENCE_MS);
  await Promise.all(REGION_NAMES.map((one) => world.addHost(one)));
  await observer.expectWithin("outage/lists-agree", LIMITS_MS.agreement, "the lists agree", () =>
    world.wrongImports(),
  );
  await observer.expectWithin(
    "outage/lists-agree",
    PATIENCE_MS,
    "all flows work",
    load.pending(() => true),
  );
}

async function restore(region: Region, keyFolder: string): Promise<void> {
  const { stateDir, environment } = region;
  await environment.stage.commandOutput([
    "restore",
    region.path("backup"),
    `--state-dir=${stateDir}`,
  ]);
  await copyFile(`${keyFolder}/replica-key.pem`, `${stateDir}/replica-key.pem`);
}

async function expectUnconnected({ observer }: World, region: Region): Promise<void> {
  for (const { name, state } of await region.links())
    observer.expectRefused(
      "trust/restored-copy",
      state === "connected",
      `the restored ${region.name} is connected to ${name}`,
    );
}

function expectLinks(
  { observer, regions }: World,
  situation: Situation,
  limitMs: number,
): Promise<void> {
  return observer.expectWithin(situation, limitMs, "all regions are connected", async () => {
    const broken = Object.values(regions).map(async (region) =>
      (await region.links())
        .filter(({ state }) => state !== "connected")
        .map(({ name, state, detail }) => `${name} is ${state} in ${region.name}: ${detail}`),
    );
    return (await Promise.all(broken)).flat();
  });
}
