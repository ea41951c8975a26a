import { describe, expect, test } from "vitest";
import {
  A,
  A_DRAINING,
  B,
  C,
  delta,
  digestOf,
  EMPTY_SNAPSHOT,
  EPOCH,
  endpoint,
  endpointIds,
  endpointSetOf,
  removal,
  snapshot,
} from "../../../test/support/client/endpoint-updates.ts";
import { EndpointSet } from "./endpoint-set.ts";

describe("an unusable endpoint", () => {
  const bad = endpoint("a", { port: 0 });

  test("an endpoint keeps its previous content after an unusable update, while digest and version advance", () => {
    const set = endpointSetOf(A, B);
    const result = set.apply(delta(1, [bad, B], { upserts: [bad] }), EPOCH);
    expect(result.rejected).toEqual([{ id: "a", reason: "it has no port from 1 to 65535" }]);
    expect(result.digestMismatch).toBe(false);
    expect(endpointIds(set)).toEqual(["a", "b"]);
    expect(set.resumeToken()).toEqual({ epoch: EPOCH, version: 2, digest: digestOf([bad, B]) });
  });

  test("a new unusable endpoint is not routed to, and can be removed", () => {
    const set = endpointSetOf(B);
    set.apply(delta(1, [bad, B], { upserts: [bad] }), EPOCH);
    expect(endpointIds(set)).toEqual(["b"]);
    const result = set.apply(delta(2, [B], { removals: [removal("a")] }), EPOCH);
    expect(result.digestMismatch).toBe(false);
    expect(set.resumeToken()?.digest).toEqual(digestOf([B]));
  });

  test("an update with an unusable endpoint still drains that endpoint, and the drain is reported", () => {
    const set = endpointSetOf(A);
    const worse = endpoint("a", { port: 0, state: "draining", revision: 1 });
    const result = set.apply(delta(1, [worse], { upserts: [worse] }), EPOCH);
    expect(endpointIds(set)).toEqual(["a:draining"]);
    expect(result.urgent).toBe(true);
    // A server that missed the drain does not undo it.
    set.apply(delta(2, [A], { upserts: [A] }), EPOCH);
    expect(endpointIds(set)).toEqual(["a:draining"]);
    expect(result.draining.map(({ id }) => id)).toEqual(["a"]);
  });
});

describe("chunked snapshots", () => {
  const first = snapshot([A], { version: 5, isLastChunk: false });
  const second = snapshot([B], { version: 5, chunk: 1, digest: digestOf([A, B]) });

  test("a chunked snapshot takes effect only with its last chunk", () => {
    const set = endpointSetOf(C);
    expect(set.apply(first, EPOCH).outcome).toBe("collected");
    expect(endpointIds(set)).toEqual(["c"]);
    expect(set.version).toBe(1);
    expect(set.apply(second, EPOCH)).toMatchObject({ outcome: "applied", digestMismatch: false });
    expect(endpointIds(set)).toEqual(["a", "b"]);
  });

  test.each([
    { name: "a chunk is missing", updates: [first, { ...second, chunk: 2 }] },
    { name: "the beginning is missing", updates: [second] },
    { name: "two versions mix", updates: [first, { ...second, version: 6 }] },
  ])("the endpoint set rejects a chunked snapshot and stays unchanged when $name", ({ updates }) => {
    const set = endpointSetOf(C);
    const outcomes = updates.map((update) => set.apply(update, EPOCH).outcome);
    expect(outcomes.at(-1)).toBe("out-of-step");
    expect(endpointIds(set)).toEqual(["c"]);
  });
});

describe("the version and epoch of an endpoint set", () => {
  test.each([
    { name: "another version", from: 4, epoch: EPOCH },
    { name: "another epoch", from: 1, epoch: EPOCH + 1 },
  ])("the endpoint set rejects a delta that is based on $name", ({ from, epoch }) => {
    const set = endpointSetOf(A);
    const result = set.apply(delta(from, [A, B], { upserts: [B] }), epoch);
    expect(result).toMatchObject({ outcome: "out-of-step", changed: false });
    expect(endpointIds(set)).toEqual(["a"]);
    expect(set.resumeToken()).toMatchObject({ epoch: EPOCH, version: 1 });
  });

  test("a resumed update moves the set to the server's version and epoch", () => {
    const set = endpointSetOf(A);
    set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 40 }, EPOCH + 1);
    expect(set.resumeToken()).toMatchObject({ epoch: EPOCH + 1, version: 40 });
    expect(set.apply(delta(40, [A, B], { upserts: [B] }), EPOCH + 1).outcome).toBe("applied");
  });

  test("a resumed update lists the draining endpoints again, because the new server expects reports on them", () => {
    const set = endpointSetOf(A_DRAINING, B);
    const result = set.apply({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 2 }, EPOCH);
    expect(result.draining).toEqual([A_DRAINING]);
  });
});

test("a removal deletes the endpoint with that id, even if the removed process was never seen", () => {
  const set = endpointSetOf(A, B);
  const result = set.apply(
    delta(1, [B], { removals: [removal("a", "deregistered", "a-2")] }),
    EPOCH,
  );
  expect(result).toMatchObject({ changed: true, urgent: true });
  expect(endpointIds(set)).toEqual(["b"]);
  expect(set.resumeToken()?.digest).toEqual(digestOf([B]));
});

test("an endpoint that an unsettled server omitted survives the removal of another process with the same id", () => {
  const set = endpointSetOf(A, B);
  set.apply(snapshot([B], { version: 5, settled: false }), EPOCH + 1);
  const removals = [removal("a", "deregistered", "a-0")];
  set.apply({ ...delta(5, [B], { removals }), settled: false }, EPOCH + 1);
  expect(endpointIds(set)).toEqual(["a", "b"]);
});

test.each([
  { name: "settled", settled: true, left: [] },
  { name: "unsettled", settled: false, left: ["a"] },
])(
  "when a lagging, $name server removes an older process, the newer process stays usable",
  ({ settled, left }) => {
    const former = endpoint("a", { since: 1 });
    const newer = endpoint("a", { process: "a-2", since: 2, weight: 1 });
    const set = endpointSetOf(former);
    set.apply(delta(1, [newer], { upserts: [newer] }), EPOCH);
    const behind = EPOCH + 1;
    set.apply({ ...snapshot([former], { version: 5 }), settled }, behind);
    expect(set.endpoints()).toEqual([newer]);
    set.apply({ ...delta(5, [], { removals: [removal("a")] }), settled }, behind);
    expect(endpointIds(set)).toEqual(left);
    // The lagging server then catches up with the newer process.
    set.apply({ ...delta(6, [newer], { upserts: [newer] }), settled }, behind);
    expect(set.endpoints()).toEqual([newer]);
  },
);

test("the first chunk of a snapshot requested after digest mismatches reports no mismatch", () => {
  const set = endpointSetOf(A);
  const wrong = digestOf([C]);
  set.apply(delta(1, [], { digest: wrong }), EPOCH);
  expect(set.apply(delta(2, [], { digest: wrong }), EPOCH).digestMismatch).toBe(true);
  set.forgetPosition();
  const first = set.apply(snapshot([A], { version: 5, isLastChunk: false }), EPOCH);
  expect(first).toMatchObject({ outcome: "collected", digestMismatch: false });
  const last = snapshot([B], { version: 5, chunk: 1, digest: digestOf([A, B]) });
  expect(set.apply(last, EPOCH)).toMatchObject({ outcome: "applied", digestMismatch: false });
});

test("digestMismatch is set from the second consecutive mismatch until a digest matches", () => {
  const set = endpointSetOf(A);
  const wrong = digestOf([C]);
  const alarms = [
    set.apply(delta(1, [], { digest: wrong }), EPOCH),
    set.apply(delta(2, [], { digest: wrong }), EPOCH),
    set.apply(delta(3, [], { digest: wrong }), EPOCH),
    set.apply(snapshot([A], { version: 5 }), EPOCH),
  ].map(({ digestMismatch }) => digestMismatch);
  expect(alarms).toEqual([false, true, true, false]);
});

test("a restored endpoint set resumes only if the token's digest matches", () => {
  const good = new EndpointSet();
  good.restore([A, B], { epoch: 3, version: 9, digest: digestOf([A, B]) });
  expect(good.resumeToken()).toMatchObject({ epoch: 3, version: 9 });
  const bad = new EndpointSet();
  bad.restore([A, B], { epoch: 3, version: 9, digest: digestOf([A]) });
  expect(bad.resumeToken()).toBeUndefined();
  expect(endpointIds(bad)).toEqual(["a", "b"]);
});

test("an update without changes returns changed: false and keeps the same endpoints array", () => {
  const set = endpointSetOf(A, B);
  const before = set.endpoints();
  const result = set.apply(snapshot([endpoint("a"), endpoint("b")], { version: 2 }), EPOCH);
  expect(result).toMatchObject({ changed: false, urgent: false });
  expect(set.endpoints()).toBe(before);
});
