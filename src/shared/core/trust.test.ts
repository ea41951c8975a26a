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
