import { expect, test } from "vitest";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import {
  aProcessState,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";
import type { InstanceRecord } from "../../registry/core/record.ts";
import { DEFAULT_RETENTION_MS } from "../../registry/core/retention.ts";
import { differencesFrom } from "./differences.ts";

const WALL_MS = 1_700_000_000_000;
const aTable = (...ids: string[]) => {
  const registry = aRegistry();
  for (const id of ids)
    mergeInstanceState(registry, aProcessState({ id, registrationId: `r-${id}` as never }));
  return registry;
};

test("registries with the same instances have equal checksums, regardless of insertion order", () => {
  const one = aTable("a", "b", "c");
  expect(one.digest.sums).toEqual(aTable("c", "a", "b").digest.sums);
  expect(differencesFrom(one, aTable("c", "a", "b").digest.sums)).toEqual([]);
});

test("comparing checksums finds a missing, an updated and a removed instance", () => {
  const ids = Array.from({ length: 50 }, (_, i) => `i${i}`);
  const here = aTable(...ids, "only-here");
  const there = aTable(...ids);
  const found = (table = there) => differencesFrom(here, table.digest.sums).map(({ id }) => id);
  expect(found()).toContain("only-here");
  expect(found().length).toBeLessThan(10);
  here.setDraining(here.find(aLeaseKey("i7")) as InstanceRecord, true);
  here.remove(here.find(aLeaseKey("i9")) as InstanceRecord, "evicted", WALL_MS);
  expect(found()).toEqual(expect.arrayContaining(["i7", "i9", "only-here"]));
});

test("an expired tombstone does not affect the checksums", () => {
  const registry = aTable("a", "b");
  registry.remove(registry.find(aLeaseKey("a")) as InstanceRecord, "evicted", WALL_MS);
  registry.forgetOld({ nowMs: 0, wallMs: WALL_MS + 2 * DEFAULT_RETENTION_MS });
  expect(registry.digest.sums).toEqual(aTable("b").digest.sums);
});
