import { expect, test } from "vitest";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import {
  aProcessState,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";
import { hlcAt } from "../../registry/core/hlc.ts";
import type { InstanceRecord } from "../../registry/core/record.ts";
import type { Registry } from "../../registry/core/registry.ts";
import { DEFAULT_RETENTION_MS } from "../../registry/core/retention.ts";
import { MAX_TOMBSTONES } from "../../registry/core/tombstones.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import { differencesFrom, listHeld, missingFrom } from "./differences.ts";
import { RecentChanges } from "./recent-changes.ts";

const WALL_MS = 1_700_000_000_000;
const MANY = Array.from({ length: 5_000 }, (_, i) => `i${i}`);

const aTable = (...ids: string[]) => {
  const registry = aRegistry();
  for (const id of ids)
    mergeInstanceState(registry, aProcessState({ id, registrationId: `r-${id}` as never }));
  return registry;
};

const recordOf = (registry: Registry, id: string) => registry.find(aLeaseKey(id)) as InstanceRecord;

/** Runs both steps of a comparison. @returns the ids that the responder sends */
function compare(
  requester: Registry,
  responder: Registry,
  { wallMs = WALL_MS, recent = new RecentChanges(), positions = [] as OriginPosition[] } = {},
) {
  const endedAfterHlc = requester.tombstones.keptAfterHlc(wallMs);
  const sums = requester.tombstones.sumsAfter(endedAfterHlc);
  const narrowing = { endedAfterHlc, positions };
  const first = differencesFrom(responder, { kind: "differences", sums, narrowing }, recent);
  const later = listHeld(requester, first.differing, 20).flatMap((one) =>
    missingFrom(responder, one),
  );
  return { ...first, ids: [...first.entries, ...later].map(({ id }) => id).sort() };
}

test("registries with the same instances have equal checksums, regardless of insertion order", () => {
  expect(compare(aTable("a", "b", "c"), aTable("c", "a", "b"))).toMatchObject({
    ids: [],
    isDifferent: false,
  });
});

test("a comparison sends exactly the missing, the updated and the removed instances", () => {
  const here = aTable(...MANY, "only-here");
  here.setDraining(recordOf(here, "i7"), true);
  here.remove(recordOf(here, "i9"), "evicted", WALL_MS);
  expect(compare(aTable(...MANY), here).ids).toEqual(["i7", "i9", "only-here"]);
});

test("an empty replica gets everything in the first step, and has nothing to send", () => {
  expect(compare(aTable(), aTable("a", "b"))).toMatchObject({ ids: ["a", "b"], differing: [] });
  expect(compare(aTable("a", "b"), aTable())).toMatchObject({
    ids: [],
    differing: [],
    isDifferent: true,
  });
});

test("a request without narrowing gets whole buckets, by checksums that include all tombstones", () => {
  const [there, here] = [aTable(...MANY), aTable(...MANY)];
  for (const one of [there, here]) one.remove(recordOf(one, "i1"), "evicted", 1_000);
  const ask = () =>
    differencesFrom(here, { kind: "differences", sums: there.digest.sums }, new RecentChanges());
  expect(ask().entries).toEqual([]);
  here.setDraining(recordOf(here, "i7"), true);
  expect(ask().entries.map(({ id }) => id)).toContain("i7");
  expect(ask().differing).toEqual([]);
});

test("a tombstone that only one replica has forgotten is no difference, unless the other serves the instance", () => {
  const [forgetful, other] = [aTable("a", "b"), aTable("a", "b")];
  for (const one of [forgetful, other]) one.remove(recordOf(one, "a"), "evicted", WALL_MS);
  const wallMs = WALL_MS + DEFAULT_RETENTION_MS + 1;
  forgetful.forgetOld({ nowMs: 0, wallMs });
  expect([forgetful.tombstones.size, other.tombstones.size]).toEqual([0, 1]);
  expect(compare(forgetful, other, { wallMs }).isDifferent).toBe(false);
  expect(compare(other, forgetful, { wallMs }).isDifferent).toBe(false);
  expect(compare(aTable("a", "b"), other, { wallMs }).ids).toEqual(["a"]);
});

test("a recent tombstone reaches a replica that never had the instance", () => {
  const here = aTable("a", ...MANY);
  here.remove(recordOf(here, "a"), "deregistered", WALL_MS);
  expect(compare(aTable(...MANY), here).ids).toEqual(["a"]);
});

test("replicas that have evicted different tombstones at the limit are equal [full]", () => {
  const [early, late] = [aTable(), aTable()];
  const { service } = aLeaseKey("a");
  for (let i = 0; i < MAX_TOMBSTONES + 500; i++) {
    const end = { generation: 1, adoption: 0, reason: "expired", hlc: hlcAt(WALL_MS + i) } as const;
    const state = [{ ...aProcessState({}), firstHlc: 1, attachment: undefined, end }];
    for (const one of i < 700 ? [early] : [early, late])
      one.tombstones.set(service, `i${i}` as never, state);
  }
  const wallMs = WALL_MS + 200_000;
  expect(early.tombstones.size).not.toBe(late.tombstones.size);
  expect([compare(early, late, { wallMs }), compare(late, early, { wallMs })]).toMatchObject([
    { isDifferent: false },
    { isDifferent: false },
  ]);
});

test("a change in transit is no difference, but the same change is one once the requester should have it", () => {
  const here = aTable(...MANY, "new");
  const recent = new RecentChanges();
  const at = (sequence: number, epoch = 1) => ({ replicaId: "one", epoch, sequence });
  recent.applied(at(8), [{ service: aLeaseKey("new").service, id: "new" as never, state: [] }]);
  const idsAt = (position: OriginPosition) =>
    compare(aTable(...MANY), here, { recent, positions: [position] }).ids;
  expect([at(7), at(8), at(7, 2)].map(idsAt)).toEqual([[], ["new"], ["new"]]);
});
