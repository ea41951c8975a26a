import { beforeAll, expect, test } from "vitest";
import { generatePrivateKey } from "../../../../identity/tls/keys.ts";
import {
  type Authority,
  activeRoot,
  DAY_MS,
  type JoinedRegion,
  trustOf,
} from "../../identity/core/authority.ts";
import { mergeRevocationState, revocationStateOf } from "../../identity/core/refusals.ts";
import { createAuthority } from "../../identity/io/certificates/roots.ts";
import { signCertificate as sign } from "../../identity/io/certificates/x509-signer.ts";
import type { UnlockedAuthority } from "../../identity/io/state/sealed-secrets.ts";
import { signCredential, verifyCredential } from "./credential.ts";
import { type Statement, signStatement, verifyStatement } from "./statement.ts";
import { withoutRegion, withRegion, withStatement } from "./transitions.ts";

const TERMS = { id: "link", relayVersion: 1, isCompromised: false };

let us: UnlockedAuthority;
let eu: UnlockedAuthority;
let statement: Statement;
let joined: Authority;

beforeAll(async () => {
  const create = () =>
    createAuthority({
      trustDomain: "weir",
      mode: "strict",
      leafLifeMs: DAY_MS,
      replicaKey: generatePrivateKey(),
      sign,
      nowMs: Date.now(),
    });
  [us, eu] = [await create(), await create()];
  statement = verifyStatement(signStatement(eu, TERMS), TERMS);
  joined = withRegion(us.authority, {
    ...statement,
    name: "eu",
    state: "joined",
    ownAddresses: [],
  });
});

function applied(authority: Authority, changes: Partial<Statement>): Authority {
  return withStatement(authority, authority.regions?.[0] as JoinedRegion, {
    ...statement,
    ...changes,
  });
}

test("a statement is valid only unchanged, from the pinned root and for its link", () => {
  const changed = signStatement(eu, TERMS).replace('"version":1', '"version":2');
  for (const text of [
    changed,
    signStatement(us, TERMS),
    signStatement(eu, { ...TERMS, id: "other" }),
    "",
  ])
    expect(() => verifyStatement(text, statement)).toThrow("not signed");
});

test("a statement carries neither a cross-signed or copied root nor a relay that must not be dialled", async () => {
  const root = activeRoot(eu.authority);
  const by = { cert: activeRoot(us.authority).cert, key: us.secrets.rootKey };
  const roots = [{ ...root, anchor: await sign({ type: "cross", by, of: root.cert }) }];
  const copy = await sign({
    type: "cross",
    by: { cert: "", key: eu.secrets.rootKey },
    of: by.cert,
  });
  for (const text of [
    signStatement(
      { ...eu, authority: { ...eu.authority, roots: [{ ...root, anchor: copy }] } },
      TERMS,
    ),
    signStatement({ ...eu, authority: { ...eu.authority, roots } }, TERMS),
    signStatement(eu, { ...TERMS, relay: "0.0.0.0:15443" }),
  ])
    expect(() => verifyStatement(text, TERMS)).toThrow("malformed");
});

test("a credential is short-lived, and bound to its link and audience", () => {
  const credential = signCredential(eu.secrets.rootKey, { id: "link", clusterId: "us" }, 0);
  verifyCredential(credential, statement, "us", 1_000);
  expect(() => verifyCredential(credential, statement, "us", 601_000)).toThrow("expired");
  expect(() => verifyCredential(credential, statement, "asia", 0)).toThrow("not signed");
  expect(() => verifyCredential(credential, { ...statement, id: "other" }, "us", 0)).toThrow(
    "not signed",
  );
});

test("an outdated statement, or a new version without news, changes nothing", () => {
  const news = { revoked: ["a"], relay: "relay:1", relayVersion: 2 };
  const later = applied(joined, { ...news, version: 2 });
  expect(trustOf(later).regions).toMatchObject([{ revoked: ["a"], relay: "relay:1" }]);
  expect(applied(later, {})).toBe(later);
  expect(applied(later, { ...news, version: 3 })).toBe(later);
  expect(applied(later, { revoked: ["a"], version: 3 })).toBe(later);
});

test("a region cannot adopt the local root, or return from a compromise", () => {
  const roots = statement.roots + trustOf(joined).roots;
  expect(trustOf(applied(joined, { version: 2, roots, revoked: ["a"] })).regions).toMatchObject([
    { roots: statement.roots, revoked: ["a"] },
  ]);
  const ended = applied(joined, { isCompromised: true });
  expect(trustOf(applied(ended, { version: 9 })).regions).toBeUndefined();
});

test("a region is distrusted while its revocations do not fit", () => {
  const revoked = Array.from({ length: 5_000 }, (_, i) => `0123456789.0123456789${i}`);
  const full = applied(joined, { version: 2, revoked });
  expect(trustOf(full).regions).toBeUndefined();
  expect(applied(full, { version: 2, revoked })).toBe(full);
  expect(applied(full, {})).toBe(full);
  expect(trustOf(applied(full, { version: 3 })).regions).toHaveLength(1);
});

test("a member's receipt removes a disconnected region from a restored backup", () => {
  const receipt = revocationStateOf(withoutRegion(joined, "eu", Date.now()));
  expect(mergeRevocationState(joined, receipt).regions).toEqual([]);
});

test("a member's receipt restores a region's revocations and its compromise, but no expired revocation", () => {
  const receipt = revocationStateOf(applied(joined, { version: 5, revoked: ["a"] }));
  const restored = mergeRevocationState(joined, receipt);
  expect(trustOf(restored).regions).toMatchObject([{ revoked: ["a"] }]);
  expect(mergeRevocationState(restored, receipt)).toBe(restored);
  expect(applied(restored, { version: 3 })).toBe(restored);
  const expired = applied(restored, { version: 6 });
  expect(trustOf(mergeRevocationState(expired, receipt)).regions).toMatchObject([{ revoked: [] }]);
  const ended = revocationStateOf(applied(joined, { isCompromised: true }));
  expect(trustOf(mergeRevocationState(joined, ended)).regions).toBeUndefined();
});

test("a restored region changes its relay, although its trust data is outdated", () => {
  const later = applied(joined, { version: 2, revoked: ["a"], relay: "new:1", relayVersion: 2 });
  const { regions } = trustOf(applied(later, { relay: "old:1", relayVersion: 3 }));
  expect(regions).toMatchObject([{ revoked: ["a"], relay: "old:1" }]);
});
