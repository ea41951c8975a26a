import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { savedEndpoint, savedService } from "../../../test/support/client/saved-services.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { DiskCuts, type DiskImage } from "../../../test/support/harness/disk-cuts.ts";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import type { Random } from "../../shared/core/random.ts";
import type { AgentSnapshotStore, SavedAgentSnapshot, SavedService } from "../last-known-good.ts";
import { createEndpointFile } from "./endpoint-file.ts";

const NAME = "last-known-good";

function open(folder: string, clock = new FakeClock()): AgentSnapshotStore {
  return createEndpointFile(join(folder, NAME), clock, expect.fail);
}

function changeRandomly(
  services: readonly SavedService[],
  random: Random,
  step: number,
): SavedService[] {
  const resume = { epoch: 1, version: step, digest: { count: 0, sum: 7n } };
  const changes: ((service: SavedService) => SavedService[])[] = [
    () => [],
    (one) => [
      savedService(`new-${step}-${one.service.length}-${random().toFixed(6).slice(2)}`, 3),
      one,
    ],
    (one) => [{ ...one, resume }],
    (one) => [{ ...one, endpoints: one.endpoints.filter(() => random() < 0.8) }],
    (one) => [{ ...one, endpoints: [...one.endpoints, savedEndpoint(1_000 + step)] }],
    (one) => {
      const endpoints = one.endpoints.map((e) => (random() < 0.3 ? { ...e, weight: step + 1 } : e));
      return [{ ...one, endpoints: endpoints.reverse(), resume }];
    },
    (one) => {
      const spec = `"${step}"`.padEnd(step > 17 ? 900_000 : 0);
      const resourcesPosition = { store: 1, revision: step + 1 };
      return [{ ...one, resources: [{ kind: "Route", spec, revision: step }], resourcesPosition }];
    },
    ({ resources: _, defaults: __, ...one }) => [one],
    (one) => [{ ...one, defaults: { protocol: "grpc", policy: `policy-${step}` } }],
  ];
  return services.flatMap(
    (one) => changes[Math.floor(random() * 2 * changes.length)]?.(one) ?? [one],
  );
}

/** The order of services and endpoints has no meaning. */
function textOf(saved: SavedAgentSnapshot | undefined): string {
  const services = saved?.services.map((one) => [
    one.service,
    one.endpoints.map(({ id, weight }) => `${id} ${weight}`).sort(),
    one.resume.version,
    one.defaults?.policy,
    one.resources?.map(({ spec }) => `${spec.trimEnd()} ${spec.length}`),
    one.resourcesPosition?.revision,
  ]);
  return JSON.stringify([saved?.savedAtWallMs, saved?.positions, services?.sort()]);
}

function textIn(image: DiskImage, folder: string): string {
  const bytes = image.get(NAME);
  if (bytes === undefined) return textOf(undefined);
  writeFileSync(join(folder, NAME), bytes);
  return textOf(open(folder).load());
}

test.each([1, 2])(
  "a kill, a power loss or a full disk at any step leaves one whole save, while two agents take turns (seed %d)",
  async (seed) => {
    const [folder, random, clock] = [scratchFolder(), seededRandom(seed), new FakeClock()];
    const cuts = await DiskCuts.watch(folder, random);
    const [first, second] = [open(folder, clock), open(folder, clock)];
    const copy = scratchFolder();
    let services = Array.from({ length: 10 }, (_, i) => savedService(`s${i}`, 60));
    let confirmed = textOf(undefined);
    const versions = new Set<string | undefined>();
    for (let step = 0; step < 20; step++) {
      cuts.failureShare = step % 4 === 2 ? 0.5 : 0;
      clock.advance(1);
      services = changeRandomly(services, random, step);
      const known = { services, positions: [{ replicaId: "cp-1", epoch: 1, sequence: step }] };
      const next = textOf({ ...known, savedAtWallMs: clock.wallMs() });
      const file = step === 12 || step === 13 ? second : first;
      const isStored = await file.save(known).then(
        () => true,
        () => false,
      );
      for (const image of cuts.take()) expect([confirmed, next]).toContain(textIn(image, copy));
      if (isStored) confirmed = next;
      if (step === 16) await Promise.all([second.close?.(), first.close?.()]);
      for (const image of [...cuts.take(), ...cuts.now()]) {
        expect(textIn(image, copy)).toBe(confirmed);
        versions.add(image.get(NAME)?.toString("latin1", 0, 22));
      }
    }
    expect(versions).toEqual(new Set(["weir-last-known-good 2", "weir-last-known-good 3"]));
  },
);

test.each([
  { serviceCount: 1_000, endpointCount: 10 },
  { serviceCount: 2, endpointCount: 5_000 },
])(
  "replacing one instance appends less than 1 KB among $serviceCount services of $endpointCount",
  async ({ serviceCount, endpointCount }) => {
    const folder = scratchFolder();
    const file = open(folder);
    const resources = [{ kind: "Route", spec: "{}".padEnd(2_000), revision: 1 }];
    const changed = { ...savedService("changed", endpointCount), resources };
    const others = Array.from({ length: serviceCount - 1 }, (_, i) =>
      savedService(`s${i}`, endpointCount),
    );
    await file.save({ services: [changed, ...others], positions: [] });
    const before = statSync(join(folder, NAME));
    const endpoints = [...changed.endpoints.toSpliced(3, 1), savedEndpoint(9_999)];
    const services = [{ ...changed, endpoints, resources: structuredClone(resources) }, ...others];
    await file.save({ services, positions: [] });
    const after = statSync(join(folder, NAME));
    expect(after.ino).toBe(before.ino);
    expect(after.size - before.size).toBeLessThan(1_000);
    expect(open(folder).load()?.services[0]).toEqual(services[0]);
  },
);

test("after a kill, a start and a clean stop leave a file for release 0.4.0, with its content and age", async () => {
  const [folder, clock] = [scratchFolder(), new FakeClock()];
  const killed = open(folder, clock);
  const first = savedService("first", 300);
  await killed.save({ services: [first], positions: [] });
  const large = {
    ...savedService("large", 1_203),
    resources: [{ kind: "Route", spec: "{}", revision: 1 }],
  };
  const known = { services: [first, large], positions: [] };
  await killed.save(known);
  const savedAtWallMs = clock.wallMs();
  clock.advance(1_000);
  const restarted = open(folder, clock);
  expect(restarted.load()).toEqual({ ...known, savedAtWallMs });
  await restarted.close?.();
  expect(readFileSync(join(folder, NAME), "latin1")).toMatch(/^weir-last-known-good 2 /);
  expect(open(folder, clock).load()).toEqual({ ...known, savedAtWallMs });
});
