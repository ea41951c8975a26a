import { beforeEach, expect, test } from "vitest";
import { serviceKey } from "../../../../shared/core/names.ts";
import { type ResourceKey, resourceKey } from "../../../../shared/core/resource.ts";
import { MAX_HISTORY_BYTES, ResourceHistory } from "./resource-history.ts";
import type { Revision } from "./revision.ts";

const orders = resourceKey("Policy", serviceKey("default", "orders"));
const carts = resourceKey("Policy", serviceKey("default", "carts"));

let resourceHistory: ResourceHistory;
beforeEach(() => {
  resourceHistory = new ResourceHistory();
});

function decided(key: ResourceKey, revision: number, more: Partial<Revision> = {}): Revision {
  const by = { changedAtMs: revision, changedBy: "ann", changeId: `c${revision}` };
  return { key, spec: undefined, revision, etag: `e-${revision}`, ...by, ...more };
}

const random = '{"balancing":"random"}';
const revisionsOf = (key: ResourceKey): number[] =>
  resourceHistory.of(key).map(({ revision }) => revision);

test("erasing a deleted policy's history leaves only a marker revision", () => {
  resourceHistory.record(decided(orders, 1, { spec: random }));
  resourceHistory.record(decided(orders, 2));
  resourceHistory.record(decided(orders, 3, { clearedInTerm: 5 }));
  expect(revisionsOf(orders)).toEqual([]);
  expect(resourceHistory.get(orders)).toBeUndefined();
  expect(resourceHistory.latest()).toMatchObject([{ revision: 3, clearedInTerm: 5 }]);
  expect(resourceHistory.revisions()).toHaveLength(1);
  expect(resourceHistory.lastRevision).toBe(3);
});

test("a policy created after its history was erased is not affected by an old revision that arrives late", () => {
  resourceHistory.record(decided(orders, 3, { clearedInTerm: 5 }));
  resourceHistory.record(decided(orders, 4, { spec: random }));
  expect(resourceHistory.record(decided(orders, 2, { spec: random }))).toBe(false);
  expect(revisionsOf(orders)).toEqual([4]);
  expect(resourceHistory.get(orders)?.revision).toBe(4);
});

test("only the current leader can erase a deleted resource's history", () => {
  resourceHistory.record(decided(orders, 1, { spec: random }));
  resourceHistory.record(decided(orders, 2));
  resourceHistory.record(decided(carts, 3));
  resourceHistory.record(decided(carts, 4, { clearedInTerm: 9 }));
  resourceHistory.record(decided(orders, 5, { clearedInTerm: 5 }));
  expect(revisionsOf(orders)).toEqual([5, 2, 1]);
  expect(resourceHistory.get(orders)).toBeUndefined();
  expect(resourceHistory.latest().map(({ clearedInTerm }) => clearedInTerm)).toEqual([
    undefined,
    9,
  ]);
  resourceHistory.record(decided(orders, 6, { clearedInTerm: 9 }));
  expect(revisionsOf(orders)).toEqual([]);
});

test("a restored resource history still ignores an erase request from a former leader", () => {
  resourceHistory.record(decided(orders, 1, { clearedInTerm: 5 }));
  resourceHistory.record(decided(carts, 2, { clearedInTerm: 9 }));
  resourceHistory.record(decided(orders, 3, { spec: random }));
  resourceHistory.record(decided(orders, 4));
  const copy = new ResourceHistory();
  for (const revision of resourceHistory.revisions()) copy.record(revision);
  expect(copy.latest()).toEqual(resourceHistory.latest());
  expect(copy.highestTerm).toBe(9);
  copy.record(decided(orders, 5, { clearedInTerm: 8 }));
  expect(copy.of(orders)).toHaveLength(3);
});

test("usage counts only the current revisions, in UTF-8 bytes", () => {
  resourceHistory.record(decided(orders, 1, { spec: random }));
  resourceHistory.record(decided(orders, 3, { spec: '"aä€😀"' }));
  resourceHistory.record(decided(orders, 2, { spec: random }));
  resourceHistory.record(decided(carts, 4, { spec: random }));
  resourceHistory.record(decided(carts, 5));
  expect(resourceHistory.usage).toEqual({ count: 1, bytes: 12 });
});

test("the history's size limit removes old revisions, but never a resource's current revision [full]", () => {
  const spec = "€".repeat(MAX_HISTORY_BYTES / 12 - 1_000);
  for (const revision of [1, 2, 3]) resourceHistory.record(decided(carts, revision, { spec }));
  for (const revision of [4, 5, 6, 7, 8])
    resourceHistory.record(decided(orders, revision, { spec }));
  expect([revisionsOf(carts), revisionsOf(orders)]).toEqual([[3], [8, 7, 6, 5, 4]]);
});

test("the digest and the counts depend only on the current state, not on the changes that led to it", () => {
  const access = resourceKey("Access", serviceKey("default", "orders"));
  const current = [
    decided(access, 4, { spec: "{}", changeId: "c#2" }),
    decided(orders, 5, { spec: random }),
  ];
  resourceHistory.record(decided(orders, 1, { spec: random }));
  resourceHistory.record(decided(carts, 2, { spec: random }));
  resourceHistory.record(decided(access, 3, { spec: "{}" }));
  expect(resourceHistory.uncounted()).toMatchObject([{ revision: 3 }]);
  const formerDigest = resourceHistory.digest();
  for (const revision of [...current, decided(carts, 6)]) resourceHistory.record(revision);
  expect(resourceHistory.digest()).not.toBe(formerDigest);
  expect(resourceHistory.digest()).toBe(new ResourceHistory(current).digest());
  expect(["Policy", "Access", "Route"].map((kind) => resourceHistory.countOf(kind))).toEqual([
    1, 1, 0,
  ]);
  expect([resourceHistory.securityChanges, resourceHistory.uncounted()]).toEqual([2, []]);
});
