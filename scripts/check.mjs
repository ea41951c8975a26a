/**
 * `npm run check` runs the static checks and the unit tests. It continues after a failed step, and ends
 * with a list of the failed ones.
 */
import { fileURLToPath } from "node:url";
import { staticSteps } from "./check-steps.mjs";
import { readCounts, runCommand } from "./run-step.mjs";

/** On four cores, concurrent steps are about as fast as each alone. */
const STEPS_AT_ONCE = 3;

/** @param isCovered also fails when they leave too much of `src/core` untried: see vitest.config.ts */
const testStep = (isCovered) => ({
  name: "unit and contract tests",
  async run() {
    const { code, everything } = await runCommand("vitest", [
      "run",
      ...["--project", "unit", "--project", "contract"],
      ...(isCovered ? ["--coverage"] : []),
    ]);
    const counts = readCounts(everything);
    const isGood = code === 0 && counts !== undefined && counts.passed > 0;
    return { isGood, report: everything, counts };
  },
});

async function runStep(step) {
  const startedAt = performance.now();
  const result = await step.run();
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1).padStart(5);
  process.stdout.write(`${result.isGood ? "ok  " : "FAIL"} ${seconds} s  ${step.name}\n`);
  if (!result.isGood) process.stdout.write(`${result.report.trimEnd()}\n\n`);
  return { name: step.name, ...result };
}

/**
 * @returns counts as for a test run. A failed step counts as a failure, a passed one does not count.
 */
export async function runCheck({ isCovered = false } = {}) {
  const testing = testStep(isCovered);
  // The longest first, so that the others fill the time beside it.
  const waiting = [testing, ...staticSteps];
  const results = [];
  const worker = async () => {
    for (let step = waiting.shift(); step !== undefined; step = waiting.shift()) {
      results.push(await runStep(step));
    }
  };
  await Promise.all(Array.from({ length: STEPS_AT_ONCE }, worker));
  const failures = results.filter(({ isGood }) => !isGood).map(({ name }) => name);
  const tests = results.find(({ name }) => name === testing.name);
  const counts = tests?.counts ?? { passed: 0, failed: 0, skipped: 0 };
  const stepsOnly = failures.filter((name) => name !== testing.name || counts.failed === 0);
  return { failures, counts: { ...counts, failed: counts.failed + stepsOnly.length } };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { failures } = await runCheck();
  if (failures.length > 0) {
    process.stdout.write(`check failed: ${failures.join(", ")}\n`);
    process.exitCode = 1;
  }
}
