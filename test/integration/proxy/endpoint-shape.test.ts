import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const MODULE = new URL("../../../src/balancing/core/endpoint-load.ts", import.meta.url);

const PROGRAM = `
  import { EndpointLoad } from "${MODULE}";
  const reshaping = process.argv.slice(1).filter((field) => {
    const [healthy, slow] = [new EndpointLoad({}), new EndpointLoad({})];
    slow[field] = 0.5;
    return !%HaveSameMap(healthy, slow);
  });
  console.log(JSON.stringify(reshaping));
`;

test("an endpoint's first fractional score keeps the object shape that optimised code relies on", () => {
  const scores = [
    "speed",
    "likelySpeed",
    "reliability",
    "successRate",
    "owedTurns",
    "reportedCost",
    "reportedAtMs",
  ];
  const flags = ["--input-type=module", "--allow-natives-syntax"];
  // The integer field `inFlight` shows that the program detects a changed shape.
  const output = execFileSync(process.execPath, [...flags, "-e", PROGRAM, ...scores, "inFlight"]);
  expect(JSON.parse(output.toString())).toEqual(["inFlight"]);
});
