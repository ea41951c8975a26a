import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";

/** Returns the V8 assumptions that a Node process breaks. */
function brokenAssumptions(...args: string[]) {
  const output = execFileSync(process.execPath, ["--trace-protector-invalidation", ...args]);
  return output.toString().match(/(?<=Invalidating protector cell )\w+/g) ?? [];
}

test("the command breaks at start-up every V8 assumption that a native Buffer would break under traffic", () => {
  const byBuffer = brokenAssumptions("-e", 'require("crypto").createHash("sha256").digest()');
  // If this fails after a Node upgrade, `stabiliseTypedArrays` may have become unnecessary.
  expect(byBuffer).toContain("TypedArrayLengthLookupChain");
  expect(brokenAssumptions(WEIR_BUNDLE_PATH, "--help")).toEqual(expect.arrayContaining(byBuffer));
});
