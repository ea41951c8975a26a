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
  endpointsDigestOf,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { EndpointSet } from "./endpoint-set.ts";

describe("an unusable endpoint", () => {
  const bad = anEndpoint("a", { port: 0 });

  test("an endpoint keeps its previous state after an update with an invalid port, while the digest and version advance", () => {
    const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
    const result = set.apply(aDelta(1, [bad, ENDPOINT_B], { upserts: [bad] }), TEST_EPOCH);
    expect(result.rejected).toEqual([{ id: "a", reason: "it has no port from 1 to 65535" }]);
    expect(result.digestMismatch).toBe(false);
    expect(endpointIds(set)).toEqual(["a", "b"]);
    expect(set.resumeToken()).toEqual({
      epoch: TEST_EPOCH,
      version: 2,
      digest: endpointsDigestOf([bad, ENDPOINT_B]),
    });
  });

  test("an agent does not route to a new endpoint that has an invalid port", () => {
    const set = endpointSetOf(ENDPOINT_B);
    set.apply(aDelta(1, [bad, ENDPOINT_B], { upserts: [bad] }), TEST_EPOCH);
    expect(endpointIds(set)).toEqual(["b"]);
    const result = set.apply(aDelta(2, [ENDPOINT_B], { removals: [aRemoval("a")] }), TEST_EPOCH);
    expect(result.digestMismatch).toBe(false);
    expect(set.resumeToken()?.digest).toEqual(endpointsDigestOf([ENDPOINT_B]));
  });

  test("an update with an invalid port still marks the known endpoint as draining", () => {
    const set = endpointSetOf(ENDPOINT_A);
    const worse = anEndpoint("a", { port: 0, state: "draining", revision: 1 });
    const result = set.apply(aDelta(1, [worse], { upserts: [worse] }), TEST_EPOCH);
    expect(endpointIds(set)).toEqual(["a:draining"]);
    expect(result.urgent).toBe(true);
    // A server that missed the drain does not undo it.
    set.apply(aDelta(2, [ENDPOINT_A], { upserts: [ENDPOINT_A] }), TEST_EPOCH);
    expect(endpointIds(set)).toEqual(["a:draining"]);
    expect(result.draining.map(({ id }) => id)).toEqual(["a"]);
  });
});

describe("chunked snapshots", () => {
  const first = aSnapshot([ENDPOINT_A], { version: 5, isLastChunk: false });
  const second = aSnapshot([ENDPOINT_B], {
    version: 5,
    chunk: 1,
    digest: endpointsDigestOf([ENDPOINT_A, ENDPOINT_B]),
  });

  test("a chunked snapshot takes effect only with its last chunk", () => {
    const set = endpointSetOf(ENDPOINT_C);
    expect(set.apply(first, TEST_EPOCH).outcome).toBe("collected");
    expect(endpointIds(set)).toEqual(["c"]);
    expect(set.version).toBe(1);
    expect(set.apply(second, TEST_EPOCH)).toMatchObject({
      outcome: "applied",
      digestMismatch: false,
    });
    expect(endpointIds(set)).toEqual(["a", "b"]);
  });

  test.each([
    { name: "a chunk is missing", updates: [first, { ...second, chunk: 2 }] },
    { name: "the beginning is missing", updates: [second] },
    { name: "two versions mix", updates: [first, { ...second, version: 6 }] },
  ])(
    "the endpoint set rejects a chunked snapshot and stays unchanged when $name",
    ({ updates }) => {
      const set = endpointSetOf(ENDPOINT_C);
      const outcomes = updates.map((update) => set.apply(update, TEST_EPOCH).outcome);
      expect(outcomes.at(-1)).toBe("out-of-step");
      expect(endpointIds(set)).toEqual(["c"]);
    },
  );
});

describe("the version and epoch of an endpoint set", () => {
  test.each([
    { name: "another version", from: 4, epoch: TEST_EPOCH },
    { name: "another epoch", from: 1, epoch: TEST_EPOCH + 1 },
  ])("the endpoint set rejects a delta that is based on $name", ({ from, epoch }) => {
    const set = endpointSetOf(ENDPOINT_A);
    const result = set.apply(
      aDelta(from, [ENDPOINT_A, ENDPOINT_B], { upserts: [ENDPOINT_B] }),
      epoch,
    );
    expect(result).toMatchObject({ outcome: "out-of-step", changed: false });
    expect(endpointIds(set)).toEqual(["a"]);
    expect(set.resumeToken()).toMatchObject({ epoch: TEST_EPOCH, version: 1 });
  });

  test("after resuming at another replica, the endpoint set accepts deltas based on that replica's version", () => {
    const set = endpointSetOf(ENDPOINT_A);
    set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 40 }, TEST_EPOCH + 1);
    expect(set.resumeToken()).toMatchObject({ epoch: TEST_EPOCH + 1, version: 40 });
    expect(
      set.apply(aDelta(40, [ENDPOINT_A, ENDPOINT_B], { upserts: [ENDPOINT_B] }), TEST_EPOCH + 1)
        .outcome,
    ).toBe("applied");
  });

  test("a resumed update lists the draining endpoints again, because the new server expects reports on them", () => {
    const set = endpointSetOf(ENDPOINT_A_DRAINING, ENDPOINT_B);
    const result = set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 2 }, TEST_EPOCH);
    expect(result.draining).toEqual([ENDPOINT_A_DRAINING]);
  });
});

test("a removal deletes the endpoint with that instance id, even if it names an unknown registration id", () => {
  const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
  const result = set.apply(
    aDelta(1, [ENDPOINT_B], { removals: [aRemoval("a", "deregistered", "a-2")] }),
    TEST_EPOCH,
  );
  expect(result).toMatchObject({ changed: true, urgent: true });
  expect(endpointIds(set)).toEqual(["b"]);
  expect(set.resumeToken()?.digest).toEqual(endpointsDigestOf([ENDPOINT_B]));
});

test("an endpoint that an unsettled replica omitted is kept when that replica removes a different process with the same instance id", () => {
  const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
  set.apply(aSnapshot([ENDPOINT_B], { version: 5, settled: false }), TEST_EPOCH + 1);
  const removals = [aRemoval("a", "deregistered", "a-0")];
  set.apply({ ...aDelta(5, [ENDPOINT_B], { removals }), settled: false }, TEST_EPOCH + 1);
  expect(endpointIds(set)).toEqual(["a", "b"]);
});

test.each([
  { name: "settled", settled: true, left: [] },
  { name: "unsettled", settled: false, left: ["a"] },
])(
  "an endpoint stays usable after a lagging, $name replica has removed an older process of the instance",
  ({ settled, left }) => {
    const former = anEndpoint("a", { since: 1 });
    const newer = anEndpoint("a", { process: "a-2", since: 2, weight: 1 });
    const set = endpointSetOf(former);
    set.apply(aDelta(1, [newer], { upserts: [newer] }), TEST_EPOCH);
    const behind = TEST_EPOCH + 1;
    set.apply({ ...aSnapshot([former], { version: 5 }), settled }, behind);
    expect(set.endpoints()).toEqual([newer]);
    set.apply({ ...aDelta(5, [], { removals: [aRemoval("a")] }), settled }, behind);
    expect(endpointIds(set)).toEqual(left);
    // The lagging server then catches up with the newer process.
    set.apply({ ...aDelta(6, [newer], { upserts: [newer] }), settled }, behind);
    expect(set.endpoints()).toEqual([newer]);
  },
);

test("the endpoint set stops reporting a digest mismatch when the repairing snapshot begins", () => {
  const set = endpointSetOf(ENDPOINT_A);
  const wrong = endpointsDigestOf([ENDPOINT_C]);
  set.apply(aDelta(1, [], { digest: wrong }), TEST_EPOCH);
  expect(set.apply(aDelta(2, [], { digest: wrong }), TEST_EPOCH).digestMismatch).toBe(true);
  set.forgetPosition();
  const first = set.apply(aSnapshot([ENDPOINT_A], { version: 5, isLastChunk: false }), TEST_EPOCH);
  expect(first).toMatchObject({ outcome: "collected", digestMismatch: false });
  const last = aSnapshot([ENDPOINT_B], {
    version: 5,
    chunk: 1,
    digest: endpointsDigestOf([ENDPOINT_A, ENDPOINT_B]),
  });
  expect(set.apply(last, TEST_EPOCH)).toMatchObject({ outcome: "applied", digestMismatch: false });
});

test("the endpoint set reports a digest mismatch only after two consecutive mismatches", () => {
  const set = endpointSetOf(ENDPOINT_A);
  const wrong = endpointsDigestOf([ENDPOINT_C]);
  const alarms = [
    set.apply(aDelta(1, [], { digest: wrong }), TEST_EPOCH),
    set.apply(aDelta(2, [], { digest: wrong }), TEST_EPOCH),
    set.apply(aDelta(3, [], { digest: wrong }), TEST_EPOCH),
    set.apply(aSnapshot([ENDPOINT_A], { version: 5 }), TEST_EPOCH),
  ].map(({ digestMismatch }) => digestMismatch);
  expect(alarms).toEqual([false, true, true, false]);
});

test("an endpoint set loaded from disk keeps its resume token only if the token's digest matches the endpoints", () => {
  const good = new EndpointSet();
  good.restore([ENDPOINT_A, ENDPOINT_B], {
    epoch: 3,
    version: 9,
    digest: endpointsDigestOf([ENDPOINT_A, ENDPOINT_B]),
  });
  expect(good.resumeToken()).toMatchObject({ epoch: 3, version: 9 });
  const bad = new EndpointSet();
  bad.restore([ENDPOINT_A, ENDPOINT_B], {
    epoch: 3,
    version: 9,
    digest: endpointsDigestOf([ENDPOINT_A]),
  });
  expect(bad.resumeToken()).toBeUndefined();
  expect(endpointIds(bad)).toEqual(["a", "b"]);
});

test("an update that changes no endpoint leaves the endpoint array untouched", () => {
  const set = endpointSetOf(ENDPOINT_A, ENDPOINT_B);
  const before = set.endpoints();
  const result = set.apply(
    aSnapshot([anEndpoint("a"), anEndpoint("b")], { version: 2 }),
    TEST_EPOCH,
  );
  expect(result).toMatchObject({ changed: false, urgent: false });
  expect(set.endpoints()).toBe(before);
});
