import { expect, test } from "vitest";
import { type MemberTrust, mergeTrust } from "./trust.ts";

function trust(version: number, receipt: string): MemberTrust {
  const same = { trustDomain: "d", roots: "", mode: "strict", pin: "p", generation: 1 } as const;
  return { ...same, revoked: [], version, receipt };
}

test("a member ignores a trust update that was requested before its revocation list last changed", () => {
  const [asked, learned, late] = [trust(1, "first"), trust(2, "second"), trust(3, "third")];
  expect(mergeTrust(learned, late, asked)).toBe(learned);
  expect(mergeTrust(learned, late, learned)).toEqual(late);
});

test("a replica that lacks a region's unstored changes does not undo them", () => {
  const [first, second] = ["-----BEGIN 1\n", "-----BEGIN 2\n"];
  const withRoots = (roots: string): MemberTrust => ({
    ...trust(1, "r"),
    regions: [{ name: "us", trustDomain: "d", roots, revoked: [] }],
  });
  const rotated = mergeTrust(withRoots(first), withRoots(second));
  expect(rotated).toEqual(withRoots(first + second));
  const ended = mergeTrust(rotated, withRoots(""));
  expect(ended.regions).toEqual([]);
  for (const known of [rotated, ended])
    for (const stale of [withRoots(first), trust(1, "r")])
      expect(mergeTrust(known, stale)).toBe(known);
});
