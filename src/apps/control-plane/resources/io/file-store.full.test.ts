import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../../test/support/determinism/seeded-random.ts";
import { DiskCuts, type DiskImage } from "../../../../../test/support/harness/disk-cuts.ts";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import type { Random } from "../../../../shared/core/random.ts";
import type { ResourceKey } from "../../../../shared/core/resource.ts";
import { KEEP_HISTORY_MS } from "../core/clearable.ts";
import type { ResourceStore } from "../resource-store.ts";
import { openFileStore, readResourceFile } from "./file-store.ts";

/** The spec of each resource; `undefined` deletes it. */
type Specs = ReadonlyMap<string, string | undefined>;

function writeAll(store: ResourceStore, specs: Specs): Promise<unknown> {
  const common = { expected: "", changedBy: "ann", changeId: "" };
  return Promise.all(
    Array.from(specs, ([key, spec]) => store.write({ ...common, key: key as ResourceKey, spec })),
  );
}

function specOf(label: number, characters: number): string {
  return JSON.stringify({ label, text: "é".padEnd(characters, "x") });
}

const STEP_COUNT = 24;

function randomBatch(random: Random, step: number): Specs {
  const below = (limit: number): number => Math.floor(random() * limit);
  const batch = new Map(
    Array.from({ length: 1 + below(4) }, () => [
      `${random() < 0.5 ? "Access" : "Route"}/default/s${below(4)}`,
      random() < 0.25 ? undefined : specOf(step, 6_000),
    ]),
  );
  // Each of the last batches needs two entries, and together they make the journal long.
  return step < STEP_COUNT - 2
    ? batch
    : new Map([["Route/default/large", specOf(step, 550_000)], ...batch]);
}

/** Abbreviates the existing resources, so that a failure is readable. */
function summaryOf(specs: Iterable<readonly [string, string | undefined]>, kind = ""): string {
  return Array.from(specs, ([key, spec]) => spec && `${key} ${spec.slice(0, 12)} ${spec.length}`)
    .filter((line) => line?.startsWith(kind))
    .sort()
    .join("\n");
}

/** Returns a function that expects an image to hold exactly one of the states, in each of its two files. */
function imageCheck(): (image: DiskImage, states: Specs[], spareStates: Specs[]) => void {
  const path = join(scratchFolder(), "image");
  const summaries = new Map<number, string>();
  const summaryIn = (bytes: Buffer): string =>
    summaries.getOrInsertComputed(crc32(bytes), () => {
      writeFileSync(path, bytes);
      return summaryOf(readResourceFile(path).map(({ key, spec }) => [key, spec]));
    });
  return (image, states, spareStates) => {
    for (const [name, kind, allowed] of [
      ["policies", "", states],
      ["policies-guards", "Access", spareStates],
    ] as const) {
      const bytes = image.get(name);
      expect(allowed.map((state) => summaryOf(state, kind))).toContain(
        bytes ? summaryIn(bytes) : "",
      );
    }
  };
}

test.each([1, 2])(
  "a kill, a power loss or a full disk at any step keeps every confirmed batch, and no part of another (seed %d)",
  async (seed) => {
    const [folder, random, clock] = [scratchFolder(), seededRandom(seed), new FakeClock()];
    const cuts = await DiskCuts.watch(folder, random);
    const open = (): ResourceStore => openFileStore(join(folder, "policies"), clock);
    const expectOneOf = imageCheck();
    let store = open();
    let confirmed: Specs = new Map();
    /** The spare file is written first, so it may hold a batch that was refused. */
    let refused: Specs[] = [];
    const versions = new Set<string | undefined>();
    for (let step = 0; step < STEP_COUNT; step++) {
      cuts.failureShare = step % 4 === 2 && step < 20 ? 0.5 : 0;
      if (step % 9 === 8) clock.advance(KEEP_HISTORY_MS);
      const batch = randomBatch(random, step);
      const next = new Map([...confirmed, ...batch]);
      const isStored = await writeAll(store, batch).then(
        () => true,
        () => false,
      );
      const cut = cuts.take();
      for (const image of cut) expectOneOf(image, [confirmed, next], [confirmed, next, ...refused]);
      [confirmed, refused] = isStored ? [next, []] : [confirmed, [...refused, next]];
      // The second stop is clean, and the first is a kill.
      if (step === 16) await store.close();
      if (step === 11 || step === 16) store = open();
      for (const image of [...cuts.take(), ...cuts.now()]) {
        expectOneOf(image, [confirmed], [confirmed, ...refused]);
        versions.add(image.get("policies")?.toString("latin1", 0, 15));
      }
    }
    await store.close();
    expect(versions).toContain("weir-policies 7");
    expect(versions).toContain("weir-policies 9");
  },
);

function routes(count: number, kind = "Route"): Specs {
  return new Map(Array.from({ length: count }, (_, i) => [`${kind}/default/s${i}`, specOf(i, 99)]));
}

test.each(["Route", "Access"])(
  "changing one %s appends about as many bytes among 2,000 as among 200",
  async (kind) => {
    const appended: number[] = [];
    for (const count of [200, 2_000]) {
      const folder = scratchFolder();
      const store = openFileStore(join(folder, "policies"), new FakeClock());
      await writeAll(store, routes(count, kind));
      const stats = () => readdirSync(folder).map((name) => statSync(join(folder, name)));
      const before = stats();
      await writeAll(store, new Map([[`${kind}/default/s7`, specOf(-1, 99)]]));
      expect(stats().map(({ ino }) => ino)).toEqual(before.map(({ ino }) => ino));
      appended.push(stats().reduce((sum, { size }, i) => sum + size - (before[i]?.size ?? 0), 0));
    }
    expect(Math.min(...appended)).toBeGreaterThan(99);
    expect(Math.max(...appended)).toBeLessThan(700);
  },
);

test("after a kill, the history is complete, and a start and a clean stop leave files for release 0.4.0", async () => {
  const [folder, clock] = [scratchFolder(), new FakeClock()];
  const path = join(folder, "policies");
  const killed = openFileStore(path, clock);
  await writeAll(killed, routes(200, "Access"));
  await writeAll(killed, new Map([["Access/default/s1", undefined]]));
  clock.advance(KEEP_HISTORY_MS);
  await writeAll(killed, new Map([["Access/default/s2", "{}"]]));
  const heads = () =>
    readdirSync(folder).map((name) => readFileSync(join(folder, name), "latin1").slice(0, 15));
  expect(heads()).toEqual(["weir-policies 9", "weir-policies 9"]);
  for (const name of readdirSync(folder))
    expect(readFileSync(join(folder, name), "utf8"), "purged history").not.toContain('"s1"');
  const restarted = openFileStore(path, clock);
  expect(restarted.history.of("Access/default/s1" as ResourceKey)).toEqual([]);
  expect(restarted.content()).toEqual(killed.content());
  await restarted.close();
  expect(heads()).toEqual(["weir-policies 7", "weir-policies 7"]);
  expect(openFileStore(path, clock).content()).toEqual(killed.content());
});
