import { expect, test } from "vitest";
import { serviceKey } from "../../../../shared/core/names.ts";
import { resourceKey } from "../../../../shared/core/resource.ts";
import { findClearableDeletions, KEEP_HISTORY_MS, MAX_CLEARED_AT_ONCE } from "./clearable.ts";
import type { Revision } from "./revision.ts";

const NOW_MS = 1_800_000_000_000;

/** A revision that deleted a service's policy a month ago. */
function removal(of: Partial<Revision> & { readonly service?: string } = {}): Revision {
  const { service = "orders", ...more } = of;
  return {
    key: resourceKey("Policy", serviceKey("default", service)),
    spec: undefined,
    revision: 7,
    changedAtMs: NOW_MS - KEEP_HISTORY_MS,
    changedBy: "ann",
    changeId: "one",
    etag: "e-7",
    ...more,
  };
}

test("findClearableDeletions returns the policies that were deleted 30 days ago and still have a history", () => {
  const month = removal();
  const held = removal({ service: "carts", spec: "{}" });
  const fresh = removal({ service: "fresh", changedAtMs: NOW_MS - KEEP_HISTORY_MS + 1 });
  const cleared = removal({ service: "cleared", clearedInTerm: 3 });
  const ahead = removal({ service: "ahead", changedAtMs: NOW_MS + 1 });
  expect(findClearableDeletions([held, fresh, cleared, ahead, month], NOW_MS)).toEqual([month]);
});

test("findClearableDeletions returns the oldest deletions first, up to a limit", () => {
  const many = Array.from({ length: MAX_CLEARED_AT_ONCE + 5 }, (_, index) =>
    removal({ service: `s${index}`, revision: 1_000 - index }),
  );
  const over = findClearableDeletions(many, NOW_MS);
  expect(over).toHaveLength(MAX_CLEARED_AT_ONCE);
  expect(over[0]).toBe(many.at(-1));
});
