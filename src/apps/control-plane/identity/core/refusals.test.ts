import { expect, test } from "vitest";
import {
  anAuthorityReplica,
  aToken,
  BASE_AUTHORITY,
} from "../../../../../test/support/identity/authorities.ts";
import { describeAcceptedCallers } from "./accepted.ts";
import {
  type Authority,
  DAY_MS,
  expiryCheckTimeMs,
  withNameRevoked,
  withoutExpiredEntries,
} from "./authority.ts";
import { mergeRevocationState, revocationStateOf, withTokensDeleted } from "./refusals.ts";
import { RunningTime } from "./running-time.ts";

const BACKUP: Authority = {
  ...BASE_AUTHORITY,
  mode: "permissive",
  replicas: [anAuthorityReplica("one"), anAuthorityReplica("two")],
  tokens: [aToken({}, "kept"), aToken({}, "deleted"), aToken({}, "revoked")],
};

const LOST: Authority = {
  ...withTokensDeleted(withNameRevoked(withNameRevoked(BACKUP, "revoked", 0), "two", 0), [
    { name: "deleted", untilMs: DAY_MS },
  ]),
  mode: "strict",
  strictSinceMs: 5,
  generation: 3,
};

test("a CA state restored from a backup regains later revocations by merging a revocation list", () => {
  const healed = mergeRevocationState(BACKUP, revocationStateOf(LOST));
  expect(healed).toEqual(LOST);
  expect(mergeRevocationState(healed, revocationStateOf(LOST))).toBe(healed);
  expect(mergeRevocationState(healed, revocationStateOf(BACKUP))).toBe(healed);
  expect(mergeRevocationState(BACKUP, { ...revocationStateOf(LOST), id: "another" })).toBe(BACKUP);
  expect(
    mergeRevocationState(BASE_AUTHORITY, revocationStateOf(withNameRevoked(BACKUP, "one", 0)))
      .replicas,
  ).toHaveLength(1);
});

test("merging an old revocation list neither undoes a return to permissive mode nor restores expired entries", () => {
  const passedMs = 99 * DAY_MS;
  const later = withoutExpiredEntries(
    { ...LOST, mode: "permissive", passedMs },
    passedMs,
    passedMs,
  );
  expect(mergeRevocationState(later, revocationStateOf(LOST))).toBe(later);
});

test("a revocation stays in force even if it was made with a clock that was months behind", () => {
  const passedMs = 99 * DAY_MS;
  const revoked = withNameRevoked({ ...BASE_AUTHORITY, passedMs }, "t", 0);
  expect(withoutExpiredEntries(revoked, passedMs, passedMs + 30 * DAY_MS).revoked).toHaveLength(1);
});

test("a merge removes a deleted token that a backup restored, even if the deletion list is full", () => {
  const many = Array.from({ length: 300 }, (_, i) => ({ name: `${i}`, untilMs: 2 * DAY_MS }));
  const healed = mergeRevocationState(withTokensDeleted(BACKUP, many), revocationStateOf(LOST));
  expect([healed.tokens.length, healed.deleted?.length]).toEqual([1, 200]);
  expect(mergeRevocationState(healed, revocationStateOf(LOST))).toBe(healed);
});

test("a restore lists the callers and credentials that the backup's CA state would accept", () => {
  expect(describeAcceptedCallers(BACKUP, 0).join()).toMatch(
    /permissive.*token deleted for service shop\/cart.*replica\/two/,
  );
  expect(describeAcceptedCallers(LOST, DAY_MS).join()).not.toMatch(/permissive|token|two/);
});

test.each([
  ["this release", { ...LOST, passedMs: 0 }],
  ["an earlier release", LOST],
])(
  "a clock that is months ahead does not expire tokens and revocations early (CA state written by %s)",
  (_, state) => {
    const [time, wallMs] = [new RunningTime(), 90 * DAY_MS];
    const after = (ms: number) =>
      withoutExpiredEntries(state, wallMs, time.passedMs(state, 1_000 + ms, wallMs));
    expect([after(0), after(60_000)]).toEqual([state, state]);
    expect(after(40 * DAY_MS)).toMatchObject({ tokens: [], revoked: [], deleted: [] });
    expect(time.passedMs(state, 999 * DAY_MS, wallMs)).toBe(wallMs);
    expect(new RunningTime().passedMs(BASE_AUTHORITY, 0, wallMs)).toBe(wallMs);
  },
);

test("a replica whose clock is behind still treats as expired both an expired token and a certificate whose revocation entry has been removed", () => {
  const token = aToken({}, "kept");
  const expired = withoutExpiredEntries(LOST, token.expiresAtMs, token.expiresAtMs);
  expect([expired.tokens, expiryCheckTimeMs(expired, 0)]).toEqual([[token], token.expiresAtMs]);
  expect(expiryCheckTimeMs(withoutExpiredEntries(LOST, 99 * DAY_MS, 0), 0)).toBe(0);
  expect(expiryCheckTimeMs(withoutExpiredEntries(LOST, 99 * DAY_MS, 99 * DAY_MS), 0)).toBe(
    LOST.revoked[0]?.untilMs,
  );
});
