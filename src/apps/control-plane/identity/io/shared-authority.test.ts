import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane.ts";
import { newKey } from "../../../../io/identity/keys.ts";
import { systemClock } from "../../../../io/system-clock.ts";
import {
  type Authority,
  activeRoot,
  DAY_MS,
  trustedRoots,
  withRevoked,
} from "../core/authority.ts";
import { receiptOf, refusalsIn } from "./receipts.ts";
import { founded } from "./roots.ts";
import { afterRotation } from "./rotation-steps.ts";
import { SharedAuthority } from "./shared-authority.ts";
import { signed } from "./signed-authority.ts";
import { signCertificate as sign } from "./x509-signer.ts";

const MONTHS_MS = 60 * DAY_MS;
const [key, nowMs] = [newKey(), Date.now()];
const FIRST = await founded({
  ...{ trustDomain: "weir", mode: "strict", leafLifeMs: DAY_MS },
  ...{ replicaKey: key, sign, nowMs },
});
const { secrets } = FIRST;
const LOST = withRevoked(FIRST.authority, "thief", nowMs);

function replicaWith(authority: Authority, offsetMs = 0): SharedAuthority {
  return new SharedAuthority({
    files: { key, state: signed(authority, secrets) },
    clock: { ...systemClock, wallMs: () => nowMs + offsetMs },
    log: quietLog,
    save: async () => undefined,
    newKey: async () => "",
  });
}

test("a restored replica whose clock is months ahead takes back a member's revocations", () => {
  const restored = replicaWith(FIRST.authority, MONTHS_MS);
  restored.recall(receiptOf({ authority: LOST, secrets }));
  expect(restored.current.authority.revoked).toEqual(LOST.revoked);
});

test("a receipt has what the replica took back from a member, before the store has that", () => {
  const restored = replicaWith(FIRST.authority);
  expect(refusalsIn(restored.receipt, LOST)?.revoked).toEqual([]);
  restored.recall(receiptOf({ authority: LOST, secrets }));
  expect(refusalsIn(restored.receipt, LOST)?.revoked).toEqual(LOST.revoked);
});

test.each([
  ["a later state in a store that it does not trust", 2, true],
  ["a state with a lower version, which it is going to overwrite", 0, false],
])("a replica refuses what is revoked in %s", (_, version, isUntrusted) => {
  const json = JSON.stringify(signed({ ...LOST, version }, secrets).stored);
  const replica = replicaWith(FIRST.authority);
  replica.follow({
    read: () => ({ json: isUntrusted ? "" : json, etag: "" }),
    watch: () => () => undefined,
    watchUntrusted: (listener) => void (isUntrusted && listener(json)),
    write: async () => undefined,
    signResources: async () => undefined,
  });
  expect([replica.current.authority.revoked, replica.isUnshared]).toEqual([LOST.revoked, true]);
});

test.each([MONTHS_MS, -MONTHS_MS])(
  "after a rotation by a clock that is %d ms off, both roots are valid by the right time",
  async (offsetMs) => {
    const rotation = { step: "root", own: undefined, leafLifeMs: undefined };
    const rotating = { sign, nowMs: nowMs + offsetMs, nextKey: async () => "" };
    const { authority } = await afterRotation(FIRST, rotation, rotating);
    expect(Date.parse(new X509Certificate(activeRoot(authority).cert).validFrom)).toBeLessThan(
      nowMs,
    );
    expect(trustedRoots(authority)[0]?.untilMs).toBeGreaterThan(nowMs + DAY_MS);
  },
);
