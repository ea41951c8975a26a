/**
 * `npm run test:record [-- FILE...]` brings the recorded durations up to date. It runs the given test files and those whose
 * record is missing or outdated, in each suite that contains them, and forgets the files that have left a suite.
 */
import { spawnSync } from "node:child_process";
import { join, relative, resolve } from "node:path";
import { environment, root } from "./run-step.mjs";
import { recordFaults } from "./test/budget.ts";
import { readRecordOrExit, recordPath, writeDurations } from "./test/durations.ts";
import { measuredSteps } from "./test/measured-steps.ts";
import { SUITES } from "./test/suites.ts";

const given = process.argv
  .slice(2)
  .map((path) => relative(root, resolve(process.env.INIT_CWD ?? ".", path)));
const suites = Object.entries(SUITES).map(([name, suite]) => {
  const steps = measuredSteps(suite);
  return { name, steps, files: new Set(steps.flatMap((step) => [...step.files.keys()])) };
});
const unknown = given.find((file) => !suites.some(({ files }) => files.has(file)));
if (unknown !== undefined) {
  process.stderr.write(
    `No suite has the file ${unknown}.\nUsage: npm run test:record [-- FILE...]\n`,
  );
  process.exit(2);
}

for (const { name, steps, files } of suites) {
  const record = readRecordOrExit(name);
  writeDurations(recordPath(name), new Map([...record].filter(([file]) => files.has(file))));
  const due = [...given, ...recordFaults(steps, record).keys()].filter((file) => files.has(file));
  if (due.length === 0) continue;
  const suiteFlag = name === "quick" ? [] : [`--${name}`];
  const args = [join(root, "scripts/test.mjs"), ...suiteFlag, "--record", ...due];
  const { status } = spawnSync(process.execPath, args, {
    env: { ...environment, INIT_CWD: root },
    stdio: "inherit",
  });
  const unrecorded = [...recordFaults(steps, readRecordOrExit(name)).keys()];
  for (const file of unrecorded)
    process.stderr.write(
      `${file} is not recorded, because a test failed or was skipped. To install missing tools, run: npm run pretest:full\n`,
    );
  if (status !== 0 || unrecorded.length > 0) process.exitCode = 1;
}
if (!process.exitCode) process.stdout.write("The recorded durations are up to date.\n");
