import { expect, test } from "vitest";
import {
  aDelta,
  anEndpoint,
  aRemoval,
  aSnapshot,
  EMPTY_SNAPSHOT,
  ENDPOINT_B,
  type EndpointOverrides,
  endpointIds,
  endpointSetOf,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { EndpointSet } from "./endpoint-set.ts";
import { withMaintenance } from "./weighted-endpoint.ts";

const a = (version: number, more: EndpointOverrides = {}) => ({
  ...anEndpoint("a", more),
  contentVersion: [1, 0, 5, version],
});

const LAGGING = { settled: false, version: 9 };
const content = (set: EndpointSet) =>
  set.endpoints().map(({ state, weight, ports }) => `${state} ${weight} ${ports[0]?.port}`);

test.each([
  {
    name: "older health",
    known: a(2, { state: "unhealthy" }),
    offered: a(1),
    expected: "unhealthy 100 80",
  },
  {
    name: "newer health",
    known: a(2, { state: "unhealthy" }),
    offered: a(3),
    expected: "healthy 100 80",
  },
  { name: "an older port", known: a(2, { port: 81 }), offered: a(1), expected: "healthy 100 81" },
  {
    name: "an undone drain",
    known: a(1, { revision: 2 }),
    offered: a(1, { state: "draining", revision: 1 }),
    expected: "healthy 100 80",
  },
  {
    name: "a new drain of older content",
    known: a(2, { port: 81 }),
    offered: a(1, { state: "draining", revision: 1 }),
    expected: "draining 100 81",
  },
  {
    name: "an older weight",
    known: a(1, { weight: 0 }),
    offered: a(1),
    lacksResources: true,
    expected: "healthy 0 80",
  },
  {
    name: "newer health with an older weight",
    known: a(1, { weight: 7 }),
    offered: a(2, { state: "unhealthy" }),
    lacksResources: true,
    expected: "unhealthy 7 80",
  },
  {
    name: "a new process with an older weight",
    known: a(1, { weight: 0, since: 1 }),
    offered: a(1, { process: "a-2", port: 81, since: 2 }),
    lacksResources: true,
    expected: "healthy 0 81",
  },
  {
    name: "an adopted lease",
    known: a(2, { state: "unhealthy" }),
    offered: { ...a(0, { state: "suspect" }), contentVersion: [1, 1, 6, 0] },
    expected: "unhealthy 100 80",
  },
  {
    name: "content without a version",
    known: a(2, { state: "unhealthy" }),
    offered: anEndpoint("a"),
    expected: "healthy 100 80",
  },
])(
  "an endpoint set keeps its newer state when an unsettled replica sends $name",
  ({ known, offered, lacksResources = false, expected }) => {
    const set = endpointSetOf(known);
    const { held, digestMismatch } = set.apply(
      aSnapshot([offered], { ...LAGGING, lacksResources }),
      TEST_EPOCH + 1,
    );
    expect(content(set)).toEqual([expected]);
    expect([held, digestMismatch]).toEqual([
      expected !== content(endpointSetOf(offered))[0],
      false,
    ]);

    // Once the replica settles, its state wins, because the newer state must have been lost.
    set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 9 }, TEST_EPOCH + 1);
    expect([content(set), set.heldCount]).toEqual([content(endpointSetOf(offered)), 0]);
  },
);

test("an agent takes an endpoint's health from a lagging replica, but keeps the weight that it already knows", () => {
  const set = endpointSetOf(anEndpoint("a", { weight: 7 }));
  for (const state of ["healthy", "unhealthy"] as const)
    set.apply(
      aSnapshot([anEndpoint("a", { state })], { ...LAGGING, lacksResources: true }),
      TEST_EPOCH + 1,
    );
  expect(content(set)).toEqual(["unhealthy 7 80"]);
});

const EXPIRY = { removals: [{ ...aRemoval("a", "expired"), contentVersion: [1, 0, 5, 2] }] };

test.each([
  { how: "expired", update: aDelta(1, [ENDPOINT_B], EXPIRY) },
  { how: "been omitted", update: aSnapshot([ENDPOINT_B], { version: 2 }) },
])(
  "a process that has $how returns to the endpoint set only if a replica sends a newer state for it",
  ({ update }) => {
    const set = endpointSetOf(a(2), ENDPOINT_B);
    set.apply(update, TEST_EPOCH);
    set.apply(aSnapshot([a(2), ENDPOINT_B], LAGGING), TEST_EPOCH + 1);
    expect(endpointIds(set)).toEqual(["b"]);
    set.apply(aDelta(9, [a(3), ENDPOINT_B], { upserts: [a(3)], settled: false }), TEST_EPOCH + 1);
    expect([endpointIds(set), set.heldCount]).toEqual([["a", "b"], 0]);
  },
);

test("the expiry of an older lease does not remove a process that has registered again", () => {
  const set = endpointSetOf(a(3), ENDPOINT_B);
  set.apply(aSnapshot([a(2), ENDPOINT_B], LAGGING), TEST_EPOCH + 1);
  set.apply(aDelta(9, [ENDPOINT_B], { ...EXPIRY, settled: false }), TEST_EPOCH + 1);
  expect(endpointIds(set)).toEqual(["a", "b"]);
});

test("an undrain with an older content version does not make the agent accept older content afterwards", () => {
  const set = endpointSetOf(a(3));
  for (const offered of [a(1, { revision: 2 }), a(2, { revision: 2, state: "unhealthy" })])
    set.apply(aSnapshot([offered], LAGGING), TEST_EPOCH + 1);
  expect(content(set)).toEqual(["healthy 100 80"]);
});

test("a repeated drain with older content does not bring an evicted process back", () => {
  const set = endpointSetOf(a(2, { state: "draining", revision: 1, port: 81 }), ENDPOINT_B);
  const repeated = aSnapshot([a(1, { state: "draining", revision: 5 }), ENDPOINT_B], LAGGING);
  set.apply(repeated, TEST_EPOCH + 1);
  const eviction = { removals: [aRemoval("a", "evicted")], settled: false };
  set.apply(aDelta(9, [ENDPOINT_B], eviction), TEST_EPOCH + 1);
  set.apply(repeated, TEST_EPOCH + 2);
  expect(endpointIds(set)).toEqual(["b"]);
});

// Without `held`, the replica would count the ignored process as a replacement for a drained one.
test.each(["evicted", "deregistered", "superseded"] as const)(
  "an agent reports `held` while a lagging replica lists a process that was %s",
  (reason) => {
    const set = endpointSetOf(a(1), ENDPOINT_B);
    const removals = [aRemoval("a", reason)];
    set.apply(aDelta(1, [ENDPOINT_B], { removals }), TEST_EPOCH);
    const stale = set.apply(aSnapshot([a(1), ENDPOINT_B], LAGGING), TEST_EPOCH + 1);
    expect([endpointIds(set), stale.held]).toEqual([["b"], true]);

    const caughtUp = aDelta(9, [ENDPOINT_B], { removals, settled: false });
    expect(set.apply(caughtUp, TEST_EPOCH + 1).held).toBe(false);
  },
);

test("an agent reports `held` for a drain that a lagging replica lacks, until it settles", () => {
  const set = endpointSetOf(a(2, { state: "draining", revision: 1 }), ENDPOINT_B);
  set.apply(aDelta(1, [ENDPOINT_B], EXPIRY), TEST_EPOCH);
  const stale = set.apply(aSnapshot([a(3), ENDPOINT_B], LAGGING), TEST_EPOCH + 1);
  expect([set.draining().map(({ id }) => id), stale.held]).toEqual([["a"], true]);

  const settled = set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 9 }, TEST_EPOCH + 1);
  expect(settled.held).toBe(false);
});

test("a lagging replica can start a maintenance, but ends one only with a later undrain", () => {
  const drained = a(2, { state: "draining", revision: 1 });
  const set = endpointSetOf(drained);
  const offer = (endpoint: Endpoint) => {
    const { urgent } = set.apply(aSnapshot([endpoint], LAGGING), TEST_EPOCH);
    return [set.endpoints()[0]?.isInMaintenance === true, urgent];
  };
  const marked = withMaintenance(a(1, { state: "draining", revision: 1 }), true);
  expect(offer(marked)).toEqual([true, true]);
  expect(offer(drained)).toEqual([true, false]);
  expect(offer(a(3, { revision: 2 }))).toEqual([false, false]);
});
