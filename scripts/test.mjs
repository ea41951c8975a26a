/**
 * `npm test` runs the check and the quick tests, `npm run test:full` (`--full`) the other tests. Each ends with its
 * total as one line, `N passed, N failed, N skipped`.
 */
import { runCheck } from "./check.mjs";
import { readCounts, runCommand } from "./run-step.mjs";
import { installCommand, missingTools } from "./test-tools.mjs";

/** These only compute, and run during the check. Every other project but `full` follows, so none is forgotten. */
const FIRST = ["unit", "contract", "simulation"];

async function runProjects(filters) {
  const args = ["run", ...filters.map((filter) => `--project=${filter}`)];
  const { code, everything } = await runCommand("vitest", args, {
    onOutput: (text) => process.stdout.write(text),
  });
  const counts = readCounts(everything) ?? { passed: 0, failed: 0, skipped: 0 };
  const isExplained = code === 0 || counts.failed > 0;
  return isExplained ? counts : { ...counts, failed: counts.failed + 1 };
}

/** In CI a missing tool is a failure, because a test that is skipped there runs nowhere. */
function checkTools(isFull) {
  const missing = missingTools({ isFull });
  if (missing.length === 0) return 0;
  process.stdout.write(
    `${missing.join(" and ")} not found: tests that need them are skipped. To run them: ${installCommand(missing)}\n`,
  );
  return process.env.CI === "true" ? missing.length : 0;
}

async function runQuick() {
  const [{ failures, counts }, simulated] = await Promise.all([
    runCheck({ isCovered: true }),
    runProjects(["simulation"]),
  ]);
  const others = await runProjects([...FIRST, "full"].map((name) => `!${name}`));
  if (failures.length > 0) process.stdout.write(`check failed: ${failures.join(", ")}\n`);
  return [counts, simulated, others];
}

const isFull = process.argv.includes("--full");
const parts = isFull ? [await runProjects(["full"])] : await runQuick();
const sum = (name) => parts.reduce((total, counts) => total + counts[name], 0);
const failed = sum("failed") + checkTools(isFull);
process.stdout.write(`${sum("passed")} passed, ${failed} failed, ${sum("skipped")} skipped\n`);
process.exitCode = failed > 0 || sum("passed") === 0 ? 1 : 0;
