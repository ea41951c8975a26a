/**
 * `npm run check` runs the static checks and the unit tests. It continues after a failed step, and ends
 * with a list of the failed ones.
 */
import { fileURLToPath } from "node:url";
import { staticSteps } from "./check-steps.mjs";
import { environment } from "./run-step.mjs";
import { Results } from "./test/results.ts";
import { runVitest } from "./test/run-vitest.ts";

/** On four cores, concurrent steps are about as fast as each alone. */
const STEPS_AT_ONCE = 3;

/** @param isCovered also fails when they leave too much of `src/core` untried: see vitest.config.ts */
const testStep = (isCovered) => ({
  name: "unit and contract tests",
  async run() {
    const results = new Results();
    const args = ["--project=unit", "--project=contract", ...(isCovered ? ["--coverage"] : [])];
    const onEvent = (event) => results.add(event);
    await runVitest(args, { env: environment, onEvent });
    const { text, isGood } = results.summary({ isVerbose: false });
    return { isGood, report: text };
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

/** @returns the names of the failed steps */
export async function runCheck({ isCovered = false } = {}) {
  // The longest first, so that the others fill the time beside it.
  const waiting = [testStep(isCovered), ...staticSteps];
  const results = [];
  const worker = async () => {
    for (let step = waiting.shift(); step !== undefined; step = waiting.shift()) {
      results.push(await runStep(step));
    }
  };
  await Promise.all(Array.from({ length: STEPS_AT_ONCE }, worker));
  return results.filter(({ isGood }) => !isGood).map(({ name }) => name);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const failures = await runCheck();
  if (failures.length > 0) {
    process.stdout.write(`check failed: ${failures.join(", ")}\n`);
    process.exitCode = 1;
  }
}
