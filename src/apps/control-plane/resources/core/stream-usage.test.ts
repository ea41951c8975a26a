import { expect, test } from "vitest";
import { StreamUsage } from "./stream-usage.ts";

/** `a` has revisions 1, 3 and 4 of 100 bytes, and `b` has 2 and 5 of 10. */
function sample(): StreamUsage {
  const usage = new StreamUsage(3);
  for (const revision of [4, 1, 3, 4]) usage.add("a", { revision, bytes: 100 }, false);
  for (const revision of [2, 5]) usage.add("b", { revision, bytes: 10 }, false);
  return usage;
}

test("StreamUsage tracks the number and size of the messages that the stream still holds", () => {
  const usage = sample();
  expect(usage).toMatchObject({ count: 5, latestBytes: 110, replacedBytes: 210 });
  usage.add("a", { revision: 6, bytes: 1 }, false);
  usage.add("b", { revision: 7, bytes: 2 }, true);
  expect(usage).toMatchObject({ count: 4, latestBytes: 3, replacedBytes: 200 });
  usage.forget("b");
  expect(usage.atDepth(2)).toMatchObject({ count: 2, latestBytes: 1, replacedBytes: 100 });
  expect([usage.latest("a")?.revision, usage.latest("b")]).toEqual([6, undefined]);
});

test.each([
  [109, 1, 1],
  [110, 2, 2],
  [210, 20, 3],
  [410, 20, 5],
])(
  "a budget of %i bytes keeps %i revisions per key, or %i when allowing for future revisions",
  (bytes, now, later) => {
    const usage = sample();
    expect([usage.depthWithin(bytes, 20), usage.depthToGrowWithin(bytes, 20)]).toEqual([
      now,
      later,
    ]);
  },
);

test("lowering the history depth never removes the latest message of a key", () => {
  const usage = sample();
  expect([usage.revisionsBeyondDepth(1), usage.firstWithin(1)]).toEqual([[3, 1, 2], 4]);
  expect([usage.revisionsBeyondDepth(2), usage.firstWithin(2)]).toEqual([[1], 2]);
});
