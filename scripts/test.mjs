/**
 * `npm test` runs the quick tests, `npm run test:full` (`--full`) the check and the other tests. Each ends with its
 * slowest files, its skipped and failed tests, and its total as one line, `N passed, N failed, N skipped`.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runCheck } from "./check.mjs";
import { findProgram, programsOfSuite } from "./pinned-programs.ts";
import { environment, readCounts, root, runCommand } from "./run-step.mjs";
import { installCommand, missingTools } from "./test-tools.mjs";

/** The other projects mostly wait for real servers, and leave time for these. */
const COMPUTING = ["unit", "contract", "simulation"];

/** Ends the title of a slow test in a file of quick ones. */
const MARK = /\[full\]/;

const SLOWEST_SHOWN = 10;

const folder = mkdtempSync(join(tmpdir(), "weir-tests-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const durations = join(folder, "durations");
const failedTests = join(folder, "failures");
const skippedTests = join(folder, "skipped");
for (const path of [durations, failedTests, skippedTests]) writeFileSync(path, "");

const print = (text) => process.stdout.write(text);

/** @param isLive false keeps the output until the end, so that it does not mix with that of another run */
async function runProjects(filters, more = [], isLive = true) {
  const args = ["run", ...filters.map((filter) => `--project=${filter}`), ...more];
  const { code, everything } = await runCommand("vitest", args, {
    env: {
      ...environment,
      WEIR_TEST_DURATIONS: durations,
      WEIR_TEST_FAILURES: failedTests,
      WEIR_TEST_SKIPPED: skippedTests,
    },
    onOutput: isLive ? print : undefined,
  });
  const counts = readCounts(everything) ?? { passed: 0, failed: 0, skipped: 0 };
  const isExplained = code === 0 || counts.failed > 0;
  return { ...counts, failed: counts.failed + (isExplained ? 0 : 1), output: everything };
}

/** In CI a missing tool is a failure, because a test that is skipped there runs nowhere. */
function checkTools(isFull) {
  const missing = missingTools({ isFull });
  if (missing.length > 0)
    print(
      `Not installed: ${missing.join(", ")}. To run the tests that need them: ${installCommand(missing)}\n`,
    );
  const programs = programsOfSuite(isFull).filter((program) => !findProgram(program));
  for (const { name, version } of programs)
    print(
      `Not installed: ${name} ${version}. The set-up needs Go or access to github.com to get it.\n`,
    );
  return process.env.CI === "true" ? missing.length + programs.length : 0;
}

async function runQuick() {
  const quick = ["--hideSkippedTests", `--testNamePattern=^(?!.*${MARK.source})`];
  // Named by exclusion, so that no project is forgotten.
  const others = [...COMPUTING, "full"].map((name) => `!${name}`);
  const [computed, waited] = await Promise.all([
    runProjects(COMPUTING, [...quick, "--maxWorkers=50%"], false),
    runProjects(others, quick),
  ]);
  print(computed.output);
  return [computed, waited];
}

/** Loading every other file to find no test in it would take a minute. */
function filesWithMark() {
  return ["src", "test"]
    .flatMap((top) =>
      readdirSync(join(root, top), { recursive: true }).map((name) => join(top, name)),
    )
    .filter((path) => path.endsWith(".test.ts"))
    .filter((path) => MARK.test(readFileSync(join(root, path), "utf8")));
}

async function runFull() {
  const { failures, counts } = await runCheck({ isCovered: true });
  const marked = ["--hideSkippedTests", `--testNamePattern=${MARK.source}`, ...filesWithMark()];
  const parts = [await runProjects(["!full"], marked), await runProjects(["full"])];
  if (failures.length > 0) print(`check failed: ${failures.join(", ")}\n`);
  // `npm test` counts the check's tests; here they run for their coverage.
  return [{ passed: 0, failed: counts.failed, skipped: 0 }, ...parts];
}

function printSlowest() {
  const files = [...readFileSync(durations, "utf8").matchAll(/^(\S+) (.+)$/gm)];
  print("\nthe slowest files:\n");
  for (const [, ms, path] of files.sort((a, b) => b[1] - a[1]).slice(0, SLOWEST_SHOWN))
    print(`${(ms / 1_000).toFixed(1).padStart(6)} s  ${path}\n`);
}

const isFull = process.argv.includes("--full");
const parts = await (isFull ? runFull() : runQuick());
printSlowest();
const skippedList = readFileSync(skippedTests, "utf8");
if (skippedList !== "") print(`\nskipped:\n${skippedList}`);
const failureList = readFileSync(failedTests, "utf8");
if (failureList !== "") print(`\nfailed:\n${failureList}`);
const sum = (name) => parts.reduce((total, counts) => total + counts[name], 0);
const failed = sum("failed") + checkTools(isFull);
print(`${sum("passed")} passed, ${failed} failed, ${sum("skipped")} skipped\n`);
process.exitCode = failed > 0 || sum("passed") === 0 ? 1 : 0;
