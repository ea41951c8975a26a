import { expect, test } from "vitest";
import {
  emptyHistory,
  type History,
  NO_IDENTITY,
  type ProbeRecord,
  type SavedTrustRecord,
  type TrustChangeRecord,
} from "../history.ts";
import { checkHistory } from "./check-history.ts";

/** Builds a span in milliseconds from times in seconds. */
const span = (from: number, to = from) => ({ startMs: from * 1_000, endMs: to * 1_000 });

/** A partition from 100 s to 200 s. All guarantees apply again at 233 s. */
const SPLIT = { name: "split", ...span(100, 200) };

const ISSUE: TrustChangeRecord = { action: "issue", subjects: ["h"], replica: "r1", ...span(0) };

/** A history in which the holder `h` is issued at the start, and revoked at replica `r1` at second `at`. */
function revokedAt(at: number, more: Partial<TrustChangeRecord> = {}): Partial<History> {
  return { trustChanges: [ISSUE, { ...ISSUE, action: "revoke", ...span(at), ...more }] };
}

function probe(outcome: ProbeRecord["outcome"]) {
  return (at: number, more: Partial<ProbeRecord> = {}): ProbeRecord => {
    return { viewer: "r2", door: "admin", credential: "h", outcome, ...span(at), ...more };
  };
}

const [allowed, refused] = [probe("allowed"), probe("refused")];

function trust(at: number, more: Partial<SavedTrustRecord> = {}): SavedTrustRecord {
  const saved = { pin: "root", generation: 1, revoked: [], isRenewed: true };
  return { viewer: "c", ...saved, ...span(at), ...more };
}

function atEnd(last: Partial<History["lastTrust"]>): Partial<History> {
  return { lastTrust: { attempts: [], roots: [], members: [], ...last } };
}

const REVOKED = { detail: "401 the certificate was revoked" };
const DELETED = { detail: "401 the token is not known: it was deleted" };
const ROTATED = revokedAt(150, { action: "rotate", subjects: [], generation: 2 });
const UNCONFIRMED = revokedAt(110, { failure: "no quorum" });

function lawsBrokenBy(history: Partial<History>): string[] {
  const whole = { ...emptyHistory(), faults: [SPLIT], trustChanges: [ISSUE], ...history };
  return [...new Set(checkHistory(whole).map(({ law }) => law))];
}

test.each<[string, string, Partial<History>]>([
  [
    "wrongly-allowed",
    "a caller without an identity is served in a partition",
    { probes: [allowed(150, { credential: NO_IDENTITY })] },
  ],
  [
    "wrongly-allowed",
    "a restored replica accepts what was due before",
    { ...revokedAt(50), faults: [SPLIT, { ...SPLIT, wipes: "r2" }], probes: [allowed(150)] },
  ],
  [
    "wrongly-allowed",
    "a replica whose clock is behind accepts an expired token",
    { ...revokedAt(50, { action: "expire" }), probes: [allowed(150)] },
  ],
  [
    "wrongly-allowed",
    "a revocation does not arrive after the repair",
    { ...revokedAt(150), probes: [allowed(234)] },
  ],
  [
    "wrongly-allowed",
    "a replica accepts what it has revoked itself",
    { ...revokedAt(150), probes: [allowed(151, { viewer: "r1" })] },
  ],
  [
    "wrongly-allowed",
    "one port accepts what another one has refused",
    { ...UNCONFIRMED, probes: [refused(120, REVOKED), allowed(130, { door: "grpc" })] },
  ],
  [
    "wrongly-allowed",
    "a replica forgets a deletion before that is due",
    { ...revokedAt(110), probes: [allowed(50), refused(120, DELETED), allowed(130)] },
  ],
  ["wrongly-refused", "a valid holder is refused after the repair", { probes: [refused(240)] }],
  ["change-refused", "a revocation fails without a fault", revokedAt(50, { failure: "no" })],
  ["trust-lost", "a member misses a revocation", { ...revokedAt(150), trusts: [trust(234)] }],
  [
    "trust-lost",
    "a member forgets a revocation",
    { ...revokedAt(150), trusts: [trust(160, { revoked: ["h"] }), trust(170)] },
  ],
  ["trust-lost", "a member misses a rotation", { ...ROTATED, ...atEnd({ members: [trust(300)] }) }],
  ["trust-lost", "a member does not renew", atEnd({ members: [trust(300, { isRenewed: false })] })],
  [
    "end-disagreement",
    "a replica keeps the former root",
    atEnd({ members: [trust(300)], roots: [{ viewer: "r1", pin: "former", ...span(300) }] }),
  ],
  [
    "locked-out",
    "a replica refuses the operator at the end",
    atEnd({ attempts: [{ ...ISSUE, ...span(300), failure: "unknown certificate" }] }),
  ],
])("the history checker reports the security violation %s when %s", (law, _, history) => {
  expect(lawsBrokenBy(history)).toEqual([law]);
});

test.each<[string, Partial<History>]>([
  ["the other side has not heard of a revocation", { ...revokedAt(150), probes: [allowed(230)] }],
  ["a revocation without an answer has no effect", { ...UNCONFIRMED, probes: [allowed(300)] }],
  ["a revoked holder is refused", { ...revokedAt(50), probes: [refused(51), refused(300)] }],
  ["a valid holder is refused during a fault", { probes: [refused(150), allowed(160)] }],
  [
    "a replica hears of a credential late, and of its end later",
    { ...revokedAt(150), probes: [refused(160, DELETED), allowed(201), refused(202, DELETED)] },
  ],
  [
    "a refusal came from a wrong clock",
    {
      ...revokedAt(110),
      probes: [allowed(50), refused(120, { detail: "401 it has expired" }), allowed(140)],
    },
  ],
  [
    "a backup lacks a token that is valid",
    {
      ...UNCONFIRMED,
      faults: [SPLIT, { name: "restore", wipes: "r2", ...span(115, 118) }],
      probes: [allowed(50), refused(120, DELETED), allowed(140)],
    },
  ],
  [
    "a member that is cut off hears of a rotation late",
    { ...ROTATED, trusts: [trust(230), trust(234, { generation: 2 })] },
  ],
])("the history checker reports no security violation when %s", (_, history) => {
  expect(lawsBrokenBy(history)).toEqual([]);
});
