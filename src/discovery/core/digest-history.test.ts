import { expect, test } from "vitest";
import { DigestHistory, MAX_PAST_DIGESTS } from "./digest-history.ts";

function digest(n: number) {
  return { count: n % 7, sum: BigInt(n) * 0x1_0000_0001n };
}

test("DigestHistory finds a past version by digest, and a past digest by version", () => {
  const history = new DigestHistory();
  for (const version of [3, 5, 9]) history.add(version, digest(version));
  expect(history.versionOf(digest(5))).toBe(5);
  expect(history.digestAt(9)).toEqual(digest(9));
  expect(history.versionOf(digest(4))).toBeUndefined();
  expect(history.digestAt(4)).toBeUndefined();
});

test("DigestHistory returns the newest version if several versions have the same digest", () => {
  const history = new DigestHistory();
  history.add(1, digest(1));
  history.add(2, digest(2));
  history.add(3, digest(1));
  expect(history.versionOf(digest(1))).toBe(3);
});

test("digests with equal sums but different counts do not match", () => {
  const history = new DigestHistory();
  history.add(1, { count: 2, sum: 5n });
  expect(history.versionOf({ count: 1, sum: 5n })).toBeUndefined();
});

test("DigestHistory drops the oldest entries when it is full", () => {
  const history = new DigestHistory();
  for (let version = 1; version <= MAX_PAST_DIGESTS + 5; version++) {
    history.add(version, digest(version));
  }
  expect(history.versionOf(digest(5))).toBeUndefined();
  for (let version = 6; version <= MAX_PAST_DIGESTS + 5; version++) {
    expect(history.versionOf(digest(version))).toBe(version);
    expect(history.digestAt(version)).toEqual(digest(version));
  }
});
