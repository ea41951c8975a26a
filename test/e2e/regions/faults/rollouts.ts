import { setTimeout as delay } from "node:timers/promises";
import { inspect } from "node:util";
import type { Flow } from "../history.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import type { Region } from "../region.ts";
import { IMPORTS, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";
import { retire } from "./drains.ts";

/** The new version runs on one host of three, so an ignored split would give it a third. */
const ROLLOUT = { label: "version", steps: [80, 100] };

const SAMPLE = { rounds: 15, size: 10 };

/** More than four standard deviations of a share in the sample. */
const SHARE_TOLERANCE = 0.18;

/** Rolls out a version in the region to which half of the importer's requests fail over because of `minInstances`. */
export async function remoteRollout(world: World, name: RegionName): Promise<void> {
  const { observer, regions } = world;
  const [importer, exporter] = [regions[name], regions[IMPORTS[name][0]]];
  const isSpilling = ({ from, service, to }: Flow): boolean =>
    from === name && service === "orders" && to === undefined;
  const isNamed = ({ service, to }: Flow): boolean => service === "orders" && to === exporter.name;
  await Promise.all([importer.settled(), exporter.settled()]);
  observer.fault("rollouts", `rollout in ${exporter.name}, with too few instances in ${name}`);
  const endFailover = observer.tolerate("failover", isSpilling);
  await Promise.all([
    setPolicy(exporter, { rollout: ROLLOUT }),
    setPolicy(importer, { rollout: ROLLOUT, minInstances: 4 }),
  ]);
  const canary = await world.addHost(exporter.name, "v2");
  await observer.expectWithin(
    "rollouts/exporter-split",
    PATIENCE_MS,
    "the exporter starts its rollout",
    async () => ((await rolloutsOf(exporter)).includes("observing") ? [] : [exporter.name]),
  );
  await delay(500);
  const [split, spilled] = await Promise.all([
    shareOf(world, isNamed, canary.name),
    shareOf(world, isSpilling, exporter.name),
  ]);
  observer.expect(
    "rollouts/exporter-split",
    Math.abs(split - 0.8) < SHARE_TOLERANCE,
    `the new version got ${split} of the foreign requests instead of 0.8`,
  );
  observer.expect(
    "local-first/min-instances",
    Math.abs(spilled - 0.5) < SHARE_TOLERANCE,
    `${spilled} of the requests failed over instead of 0.5`,
  );
  await expectNoLocalRollout(world, importer);
  await exporter.weir("rollout", "abort", "orders");
  await setPolicy(importer, { minInstances: 2 });
  await delay(1_000);
  endFailover();
  const left = await shareOf(world, isNamed, canary.name);
  observer.expect(
    "rollouts/exporter-split",
    left === 0,
    `the aborted version got ${left} of the foreign requests`,
  );
  await Promise.all([retire(world, canary), setPolicy(importer, { minInstances: 1 })]);
  await observer.expectWithin(
    "rollouts/exporter-split",
    LIMITS_MS.agreement,
    "the lists agree",
    () => world.wrongImports(),
  );
}

async function expectNoLocalRollout({ observer }: World, importer: Region): Promise<void> {
  const started = await rolloutsOf(importer);
  observer.expect(
    "rollouts/remote-version",
    !started.includes("v2"),
    `a remote version started a rollout: ${started}`,
  );
  await importer.weir("rollout", "start", "orders", "--to=version=v2");
  const outcome = await importer.weir("rollout", "promote", "orders").catch(String);
  observer.expect(
    "rollouts/remote-version",
    outcome.includes("ended with 6"),
    `a version that runs only remotely was promoted: ${outcome}`,
  );
  await importer.weir("rollout", "abort", "orders");
}

function setPolicy(region: Region, spec: object): Promise<void> {
  return region.apply({ kind: "Policy", name: "orders", spec });
}

async function rolloutsOf(region: Region): Promise<string> {
  const { rollouts } = await region.call((api) =>
    api.rollouts.listRollouts({ namespace: "default" }),
  );
  return inspect(rollouts, { depth: 5 });
}

/** Returns the share of a sample of requests that a host or a region serves. */
async function shareOf(
  { load }: World,
  selects: (flow: Flow) => boolean,
  server: string,
): Promise<number> {
  const flows = load.flows.filter(selects);
  let count = 0;
  for (let round = 0; round < SAMPLE.rounds; round++) {
    const requests = await Promise.all(
      Array.from({ length: SAMPLE.size }, (_, i) => load.send(flows[i % flows.length] as Flow)),
    );
    count += requests.filter(
      ({ answer }) => answer?.host === server || answer?.region === server,
    ).length;
  }
  return count / (SAMPLE.rounds * SAMPLE.size);
}
