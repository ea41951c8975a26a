/** The packages share identity directories with agents, so they must store the same trust data. */
import { expect, test } from "vitest";
import { type MemberTrust, mergeTrust } from "../../../src/shared/core/trust.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { skipWithout } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { runProgramIn, terminalEnvironment } from "../../support/programs/npm.ts";
import { installPythonPackage } from "./programs.ts";

function region(name: string, roots: string[], revoked: string[] = []) {
  return {
    name,
    trustDomain: name,
    roots: roots.map((one) => `-----BEGIN ${one}\n`).join(""),
    revoked,
  };
}

const TRUSTS = [
  {},
  { receipt: "" },
  { version: 1, revoked: ["old"] },
  { version: 3, receipt: "" },
  { regions: [{ ...region("east", ["A"], ["a"]), relay: "east:1" }] },
  { regions: [region("east", ["B", "A"], ["b"]), region("west", ["C"])] },
  { regions: [region("east", [])] },
].map(
  (more): MemberTrust => ({
    trustDomain: "weir",
    version: 2,
    roots: "root",
    mode: "strict",
    revoked: [],
    pin: "pin",
    generation: 1,
    receipt: "receipt",
    ...more,
  }),
);

/** Members never store a region without roots. */
const STORED = TRUSTS.map((trust) => mergeTrust({ ...trust, version: 0 }, trust));

const CASES = STORED.flatMap((trust) =>
  TRUSTS.map((sent) => ({ saved: { trust }, sent, merged: mergeTrust(trust, sent) })),
);

test("the Python package merges trust data as agents do", async () => {
  skipWithout("pip3");
  const program = `
import json, sys
from google.protobuf.json_format import ParseDict
from weir._trust import api, merge_trust
cases = json.loads(sys.argv[1])
print(json.dumps([merge_trust(one["saved"]["trust"], ParseDict(one["sent"], api.MeshTrust())) for one in cases]))`;
  const env = terminalEnvironment({ PYTHONPATH: await installPythonPackage() });
  const output = await runProgramIn(
    scratchFolder(),
    "python3",
    ["-c", program, JSON.stringify(CASES)],
    env,
  );
  expect(JSON.parse(output)).toEqual(CASES.map(({ merged }) => merged));
});

test("the Go package merges trust data as agents do", async () => {
  skipWithout("go");
  const env = terminalEnvironment({ TRUST_CASES: JSON.stringify(CASES) });
  expect(
    await runProgramIn(repositoryFile("clients/go"), "go", ["test", "-v", "-vet=off", "."], env),
  ).toContain("--- PASS");
});
