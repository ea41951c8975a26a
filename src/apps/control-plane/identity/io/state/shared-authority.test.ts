import { X509Certificate } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { quietLog } from "../../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../../test/support/determinism/fake-clock.ts";
import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { SAVE_RETRY_MS } from "../../../../../shared/timing/retried-save.ts";
import { systemClock } from "../../../../../shared/timing/system-clock.ts";
import type { AuthorityStore } from "../../authority-store.ts";
import { activeRoot, DAY_MS, trustedRoots, withNameRevoked } from "../../core/authority.ts";
import { createAuthority } from "../certificates/roots.ts";
import { applyRotationStep } from "../certificates/rotation-steps.ts";
import { signCertificate as sign } from "../certificates/x509-signer.ts";
import { signRevocationList, verifyRevocationList } from "../revocation/receipts.ts";
import type { UnlockedAuthority } from "./sealed-secrets.ts";
import { SharedAuthority } from "./shared-authority.ts";
import { signAuthorityState } from "./signed-authority.ts";

const MONTHS_MS = 60 * DAY_MS;
const [key, nowMs] = [generatePrivateKey(), Date.now()];
const FIRST = await createAuthority({
  trustDomain: "weir",
  mode: "strict",
  leafLifeMs: DAY_MS,
  replicaKey: key,
  sign,
  nowMs,
});
const { secrets } = FIRST;
const LOST = withNameRevoked(FIRST.authority, "thief", nowMs);

function replicaWith(open: UnlockedAuthority, offsetMs = 0): SharedAuthority {
  return new SharedAuthority({
    files: { key, state: signAuthorityState(open.authority, open.secrets) },
    clock: { ...systemClock, wallMs: () => nowMs + offsetMs },
    log: quietLog,
    save: async () => undefined,
    newKey: async () => "",
  });
}

function storeWith(json: string): AuthorityStore {
  const [write, signResources] = [async () => undefined, async () => undefined];
  return { read: () => ({ json, etag: "" }), watch: () => () => undefined, write, signResources };
}

test("a restored replica recovers revocations from a member's signed list, even if the replica's clock is far ahead", () => {
  const restored = replicaWith(FIRST, MONTHS_MS);
  restored.recall(signRevocationList({ authority: LOST, secrets }));
  expect(restored.current.authority.revoked).toEqual(LOST.revoked);
});

test("a replica passes on revocations that it learned from a member, even before storing them", () => {
  const restored = replicaWith(FIRST);
  expect(verifyRevocationList(restored.receipt, LOST)?.revoked).toEqual([]);
  restored.recall(signRevocationList({ authority: LOST, secrets }));
  expect(verifyRevocationList(restored.receipt, LOST)?.revoked).toEqual(LOST.revoked);
});

test.each([
  ["a later state in a store that it does not trust", 2, true],
  ["a state with a lower version, which it is going to overwrite", 0, false],
])("a replica merges revocations from another CA state: %s", (_, version, isUntrusted) => {
  const json = JSON.stringify(signAuthorityState({ ...LOST, version }, secrets).stored);
  const replica = replicaWith(FIRST);
  replica.follow({
    ...storeWith(isUntrusted ? "" : json),
    watchUntrusted: (listener) => void (isUntrusted && listener(json)),
  });
  expect([replica.current.authority.revoked, replica.isUnshared]).toEqual([LOST.revoked, true]);
});

test.each([
  ["root", LOST.revoked],
  ["compromised", []],
])(
  "revocations signed by the previous root are merged unless that root was compromised (rotation step: %s)",
  async (step, revoked) => {
    const rotation = { step, own: undefined, leafLifeMs: undefined };
    const next = await applyRotationStep(FIRST, rotation, {
      sign,
      nowMs,
      nextKey: async () => publicKeyOf(key),
    });
    const replica = replicaWith(next);
    replica.follow(storeWith(JSON.stringify(signAuthorityState(LOST, secrets).stored)));
    expect(replica.current.authority).toEqual({ ...next.authority, revoked });
  },
);

test.each([MONTHS_MS, -MONTHS_MS])(
  "both roots are valid after a rotation by a replica whose clock is off by %d ms",
  async (offsetMs) => {
    const rotation = { step: "root", own: undefined, leafLifeMs: undefined };
    const rotating = { sign, nowMs: nowMs + offsetMs, nextKey: async () => "" };
    const { authority } = await applyRotationStep(FIRST, rotation, rotating);
    expect(Date.parse(new X509Certificate(activeRoot(authority).cert).validFrom)).toBeLessThan(
      nowMs,
    );
    expect(trustedRoots(authority)[0]?.untilMs).toBeGreaterThan(nowMs + DAY_MS);
  },
);

test("CA changes queued behind a failing write fail with its error, without another write", async () => {
  const replica = replicaWith(FIRST);
  const failure = new MeshError("STORAGE_FAILED", "no quorum");
  const write = vi.fn<AuthorityStore["write"]>().mockRejectedValueOnce(failure);
  replica.follow({ ...storeWith(""), write });
  const revoke = () => replica.update((open) => ({ ...open, authority: LOST }));
  const rejected = { status: "rejected", reason: failure };
  expect(await Promise.allSettled([revoke(), revoke()])).toEqual([rejected, rejected]);
  expect(write).toHaveBeenCalledTimes(1);
  expect((await revoke()).authority.revoked).toEqual(LOST.revoked);
});

test("a revocation that arrives while the disk is full is saved on retry", async () => {
  const clock = new FakeClock();
  const save = vi.fn().mockRejectedValueOnce(new Error("full")).mockResolvedValue(undefined);
  const files = { key, state: signAuthorityState(FIRST.authority, secrets) };
  const replica = new SharedAuthority({
    files,
    clock,
    save,
    log: quietLog,
    newKey: async () => "",
  });
  replica.follow(
    storeWith(JSON.stringify(signAuthorityState({ ...LOST, version: 2 }, secrets).stored)),
  );
  await nextTurn();
  clock.advance(SAVE_RETRY_MS);
  await nextTurn();
  expect(save.mock.calls[1]?.[0].authority.revoked).toEqual(LOST.revoked);
});

test("a revocation list from before a cluster rebuild cannot revoke the rebuilt cluster's replicas", () => {
  const rebuilt = replicaWith({ authority: { ...FIRST.authority, recoveredAtMs: 1 }, secrets });
  const own = FIRST.authority.replicas.map(({ holder }) => ({
    name: holder,
    untilMs: nowMs + DAY_MS,
  }));
  rebuilt.recall(
    signRevocationList({ authority: { ...LOST, revoked: [...LOST.revoked, ...own] }, secrets }),
  );
  expect(rebuilt.current.authority.revoked).toEqual(LOST.revoked);
});
