import { describe, expect, test } from "vitest";
import {
  aDelta,
  anEndpoint,
  aRemoval,
  aSnapshot,
  EMPTY_SNAPSHOT,
  ENDPOINT_A,
  ENDPOINT_A_DRAINING,
  ENDPOINT_B,
  ENDPOINT_C,
  endpointIds,
  endpointSetOf,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { lastResortSubsetsOf } from "../../routing/core/last-resort.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import { readRules } from "../../routing/schema/route-documents.ts";
import { serviceKey } from "../../shared/core/names.ts";

describe("settled updates are authoritative", () => {
  test.each([
    {
      name: "a snapshot replaces",
      update: aSnapshot([ENDPOINT_B, ENDPOINT_C], { version: 2 }),
      left: ["b", "c"],
    },
    {
      name: "a delta removes and adds",
      update: aDelta(1, [ENDPOINT_B, ENDPOINT_C], {
        upserts: [ENDPOINT_C],
        removals: [aRemoval("a")],
      }),
      left: ["b", "c"],
    },
    {
      name: "absent empties the set at once",
      update: { ...EMPTY_SNAPSHOT, kind: "absent" as const, version: 2 },
      left: [],
    },
    {
      name: "pending keeps the set",
      update: { ...EMPTY_SNAPSHOT, kind: "pending" as const, version: 0 },
      left: ["a", "b"],
    },
    {
      name: "resumed keeps the set",
      update: { ...EMPTY_SNAPSHOT, kind: "resumed" as const, version: 9 },
      left: ["a", "b"],
    },
  ])("the endpoint set applies an update from a settled replica: $name", ({ update, left }) => {
    const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
    const result = set.apply(update, TEST_EPOCH);
    expect(endpointIds(set)).toEqual(left);
    expect(result.held).toBe(false);
    expect(result.digestMismatch).toBe(false);
  });
});

const CANARY = { ...ENDPOINT_C, metadata: new Map([["version", "canary"]]) };

const WITHOUT_CANARY = readRules(serviceKey("default", "orders"), [
  {
    kind: "Route",
    spec: JSON.stringify({
      backends: [
        { subset: { version: "canary" }, weight: 0 },
        { subset: { version: "" }, weight: 100 },
      ],
    }),
  },
]) as ServiceRules;

test.each([
  { others: [], held: true },
  { others: [ENDPOINT_C], held: false },
  { others: [CANARY], held: false },
  { others: [CANARY], rules: WITHOUT_CANARY, held: true },
  { others: [CANARY, anEndpoint("d")], rules: WITHOUT_CANARY, held: false },
])(
  "if a settled replica lists an evicted process beside a draining one, the set reports held: $held",
  ({ others, rules, held }) => {
    const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
    set.apply(aDelta(1, [ENDPOINT_A], { removals: [aRemoval("b", "evicted")] }), TEST_EPOCH);
    const listed = [ENDPOINT_A_DRAINING, ENDPOINT_B, ...others];
    const subsets = () => rules && lastResortSubsetsOf(rules);
    expect(set.apply(aSnapshot(listed, { version: 3 }), TEST_EPOCH, subsets).held).toBe(held);
    expect(endpointIds(set)).not.toContain("b");
    expect(set.apply(aSnapshot([ENDPOINT_A_DRAINING], { version: 4 }), TEST_EPOCH).held).toBe(
      false,
    );
  },
);

describe("unsettled updates are merged into the set", () => {
  test.each([
    {
      name: "absence from a snapshot removes nothing",
      update: aSnapshot([ENDPOINT_C], { version: 2, settled: false }),
      left: ["a", "b", "c"],
      held: true,
    },
    {
      name: "absent removes nothing",
      update: { ...EMPTY_SNAPSHOT, kind: "absent" as const, version: 2, settled: false },
      left: ["a", "b"],
      held: true,
    },
    {
      name: "an explicit removal applies",
      update: aDelta(1, [ENDPOINT_B], { removals: [aRemoval("a", "expired")], settled: false }),
      left: ["b"],
      held: false,
    },
    {
      name: "an update applies",
      update: aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B], { version: 2, settled: false }),
      left: ["a:draining", "b"],
      held: false,
    },
  ])(
    "the endpoint set merges an update from an unsettled replica: $name",
    ({ update, left, held }) => {
      const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
      const result = set.apply(update, TEST_EPOCH);
      expect(endpointIds(set)).toEqual(left);
      expect(result.held).toBe(held);
    },
  );

  test.each([
    { settles: { ...EMPTY_SNAPSHOT, kind: "resumed" as const, version: 2 }, by: "resumed" },
    { settles: aSnapshot([ENDPOINT_C], { version: 3 }), by: "a snapshot" },
    { settles: aDelta(2, [ENDPOINT_C], {}), by: "a delta" },
  ])(
    "an update from a settled replica ($by) removes the endpoints that were kept while the replica was unsettled",
    ({ settles }) => {
      const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
      set.apply(aSnapshot([ENDPOINT_C], { version: 2, settled: false }), TEST_EPOCH);
      expect(set.heldCount).toBe(2);
      const result = set.apply(settles, TEST_EPOCH);
      expect(endpointIds(set)).toEqual(["c"]);
      expect(result).toMatchObject({
        held: false,
        urgent: true,
        changed: true,
        digestMismatch: false,
      });
    },
  );

  test("an endpoint that an unsettled replica omitted returns to normal once the replica lists it again", () => {
    const set = endpointSetOf(ENDPOINT_A);
    set.apply({ ...EMPTY_SNAPSHOT, kind: "absent", version: 2, settled: false }, TEST_EPOCH);
    expect(set.heldCount).toBe(1);
    const result = set.apply(
      aDelta(2, [ENDPOINT_A], { upserts: [ENDPOINT_A], settled: false }),
      TEST_EPOCH,
    );
    expect(result).toMatchObject({ held: false, changed: false, digestMismatch: false });
  });
});

describe("stale updates do not restore old state", () => {
  test.each([
    { sent: anEndpoint("a", { revision: 0 }), left: ["a:draining"], because: "an older revision" },
    { sent: anEndpoint("a", { revision: 1 }), left: ["a:draining"], because: "the same revision" },
    { sent: anEndpoint("a", { revision: 2 }), left: ["a"], because: "an undrain has a higher one" },
    {
      sent: anEndpoint("a", { process: "a-2" }),
      left: ["a"],
      because: "another process was never drained",
    },
  ])(
    "an endpoint set with a drained endpoint contains $left after a snapshot lists that endpoint as healthy ($because)",
    ({ sent, left }) => {
      const set = endpointSetOf(ENDPOINT_A_DRAINING);
      const result = set.apply(aSnapshot([sent], { version: 2 }), TEST_EPOCH);
      expect(endpointIds(set)).toEqual(left);
      expect(result.digestMismatch).toBe(false);
    },
  );

  test.each([
    { reason: "deregistered" as const, left: [] },
    { reason: "evicted" as const, left: [] },
    { reason: "superseded" as const, left: [] },
    { reason: "expired" as const, left: ["a"] },
  ])(
    "after a process is removed as $reason, a stale snapshot that lists the process results in the endpoints $left",
    ({ reason, left }) => {
      const set = endpointSetOf(ENDPOINT_A);
      set.apply(aDelta(1, [], { removals: [aRemoval("a", reason)] }), TEST_EPOCH);
      set.apply(aSnapshot([ENDPOINT_A], { version: 1, settled: false }), TEST_EPOCH + 1);
      expect(endpointIds(set)).toEqual(left);
    },
  );

  test("a lagging replica does not bring back a replaced process", () => {
    const a2 = anEndpoint("a", { process: "a-2" });
    const set = endpointSetOf(ENDPOINT_A);
    set.apply(aDelta(1, [], { removals: [aRemoval("a", "superseded")] }), TEST_EPOCH);
    set.apply(aDelta(2, [a2], { upserts: [a2] }), TEST_EPOCH);
    set.apply(aSnapshot([ENDPOINT_A], { settled: false }), TEST_EPOCH + 1);
    expect(set.endpoints()).toEqual([a2]);
  });

  test("a lagging replica cannot bring back an old process whose replacement came and went within one update", () => {
    const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
    set.apply(
      aDelta(1, [ENDPOINT_B], { removals: [aRemoval("a", "deregistered", "a-2")] }),
      TEST_EPOCH,
    );
    expect(endpointIds(set)).toEqual(["b"]);
    set.apply(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 2, settled: false }), TEST_EPOCH);
    expect(endpointIds(set)).toEqual(["b"]);
  });

  describe("an id used by two processes", () => {
    const older = anEndpoint("a", { process: "a-1", since: 1 });
    const newer = anEndpoint("a", { process: "a-2", since: 2 });
    const behind = { version: 5, settled: false };

    test("an unsettled replica cannot replace an endpoint with an older process of the same instance", () => {
      const set = endpointSetOf(newer, ENDPOINT_B);
      const result = set.apply(aSnapshot([older, ENDPOINT_B], behind), TEST_EPOCH + 1);
      expect(set.endpoints()).toEqual([newer, ENDPOINT_B]);
      expect(result).toMatchObject({ changed: false, held: true, digestMismatch: false });
      set.apply({ ...aSnapshot([older, ENDPOINT_B]), kind: "resumed", version: 6 }, TEST_EPOCH + 1);
      expect(set.endpoints()).toEqual([older, ENDPOINT_B]);
      expect(set.heldCount).toBe(0);
    });

    test("the endpoint set treats a newer process as confirmed once a lagging replica also lists that process", () => {
      const set = endpointSetOf(newer);
      set.apply(aSnapshot([older], behind), TEST_EPOCH + 1);
      const more = { upserts: [newer], settled: false };
      expect(set.apply(aDelta(5, [newer], more), TEST_EPOCH + 1).held).toBe(false);
      expect(set.endpoints()).toEqual([newer]);
    });

    test.each([
      { name: "the older one leaves there", removed: "a-1", left: [newer] },
      { name: "the newer one leaves there", removed: "a-2", left: [] },
    ])(
      "a lagging replica's removal affects only the process that it names, if two share an instance id: $name",
      ({ removed, left }) => {
        const set = endpointSetOf(newer);
        set.apply(aSnapshot([older], behind), TEST_EPOCH + 1);
        const removals = [aRemoval("a", "deregistered", removed)];
        const result = set.apply(aDelta(5, [], { removals, settled: false }), TEST_EPOCH + 1);
        expect(set.endpoints()).toEqual(left);
        expect(result).toMatchObject({ held: left.length > 0, digestMismatch: false });
      },
    );

    test("the endpoint set accepts a newer process of an instance at once, even from an unsettled replica", () => {
      const set = endpointSetOf(older);
      set.apply(aSnapshot([newer], behind), TEST_EPOCH + 1);
      expect(set.endpoints()).toEqual([newer]);
      // Afterwards, not even a settled replica restores the older process.
      set.apply(aSnapshot([older], { version: 6 }), TEST_EPOCH + 1);
      expect(set.endpoints()).toEqual([newer]);
    });

    test("a process that a lagging replica reported as draining stays draining when it is listed again", () => {
      const set = endpointSetOf(newer);
      const drained = anEndpoint("a", { process: "a-1", since: 1, state: "draining", revision: 3 });
      set.apply(aSnapshot([drained], behind), TEST_EPOCH + 1);
      set.apply(aSnapshot([older], { version: 6 }), TEST_EPOCH + 2);
      expect(endpointIds(set)).toEqual(["a:draining"]);
    });

    test("a replaced process whose drain was cancelled is usable when a replica lists it again", () => {
      const set = endpointSetOf(newer);
      const drained = anEndpoint("a", { process: "a-1", since: 1, state: "draining", revision: 1 });
      const undrained = anEndpoint("a", { process: "a-1", since: 1, revision: 2 });
      set.apply(aSnapshot([drained], behind), TEST_EPOCH + 1);
      set.apply(aDelta(5, [undrained], { upserts: [undrained], settled: false }), TEST_EPOCH + 1);
      // A server that lost its disk restarts operator revisions at 0.
      set.apply(aSnapshot([older], { version: 6 }), TEST_EPOCH + 2);
      expect(endpointIds(set)).toEqual(["a"]);
    });

    test("the endpoint set uses the latest update if it cannot tell which of an instance's processes is newer", () => {
      const set = endpointSetOf(anEndpoint("a", { process: "a-2" }));
      set.apply(aSnapshot([older], behind), TEST_EPOCH + 1);
      expect(set.endpoints()).toEqual([older]);
    });
  });

  test("an evicted process stays removed, even if the evicting replica had lost its operator revisions", () => {
    const set = endpointSetOf(anEndpoint("a", { revision: 2 }));
    // This update comes from a replica that lost its disk and restarted operator revisions at 0.
    set.apply(aSnapshot([anEndpoint("a", { port: 81 })], { version: 4 }), TEST_EPOCH + 1);
    expect(set.endpoints()).toMatchObject([{ operatorRevision: 2, ports: [{ port: 81 }] }]);
    set.apply(aDelta(4, [], { removals: [aRemoval("a", "evicted")] }), TEST_EPOCH + 1);
    set.apply(aSnapshot([anEndpoint("a", { revision: 2 })], { version: 6 }), TEST_EPOCH + 2);
    expect(endpointIds(set)).toEqual([]);
  });

  test("an upsert wins over a removal of the same id in one update", () => {
    const a2 = anEndpoint("a", { process: "a-2" });
    const set = endpointSetOf(ENDPOINT_A);
    const removals = [aRemoval("a", "superseded", "a-1")];
    set.apply(aDelta(1, [a2], { upserts: [a2], removals }), TEST_EPOCH);
    expect(set.endpoints()).toEqual([a2]);
    set.apply(aDelta(2, [ENDPOINT_A], { upserts: [ENDPOINT_A] }), TEST_EPOCH);
    expect(set.endpoints()).toEqual([a2]);
  });

  test("a process that expired and returned within one update stays selectable", () => {
    const set = endpointSetOf(ENDPOINT_A);
    set.apply(
      aDelta(1, [ENDPOINT_A], { upserts: [ENDPOINT_A], removals: [aRemoval("a", "deregistered")] }),
      TEST_EPOCH,
    );
    set.apply(aSnapshot([ENDPOINT_A], { version: 3 }), TEST_EPOCH);
    expect(endpointIds(set)).toEqual(["a"]);
  });
});
