/**
 * `npm test` runs the quick tests, and `npm run test:full` (`--full`) runs all other tests and the static checks. Both print their progress,
 * then the skipped and failed tests, and last the line `N passed, N failed, N skipped`. `--verbose` also prints the log.
 * `--coverage` also fails if the unit and contract tests cover too little of `core`; vitest.config.ts has the thresholds.
 */
import {
  appendFileSync,
  chmodSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs, stripVTControlCharacters } from "node:util";
import { findProgram, programsOfSuite } from "./pinned-programs.ts";
import { environment, root, runCommand } from "./run-step.mjs";
import { ALLOWED_SKIPS } from "./test/allowed-skips.ts";
import { Results } from "./test/results.ts";
import { runVitest } from "./test/run-vitest.ts";

/** Ends the title of a test of `test:full` in a file of quick tests. */
const MARK = /\[full\]/;

const FULL_PROJECTS = ["long-simulation", "full", "isolated", "alone"];

/** Each step prints this many lines, however slow the machine is. */
const PROGRESS_LINES = 8;

const USAGE =
  "Usage: npm test [-- --verbose --coverage]. To run some of the tests: npx vitest run PATH\n";

const { full: isFull, verbose: isVerbose, coverage: isCovered } = flags();
const logName = `node_modules/.cache/weir-tests/${isFull ? "full" : "quick"}.log`;
const logPath = join(root, logName);
const results = new Results();
const interruption = new AbortController();
const print = (text) => process.stdout.write(text);

function flags() {
  const flag = { type: "boolean", default: false };
  try {
    const { values } = parseArgs({
      options: { full: flag, verbose: flag, coverage: flag, help: flag },
    });
    if (values.full && values.coverage) throw new Error("Only npm test measures coverage.");
    if (!values.help) return values;
    process.stdout.write(USAGE);
    process.exit(0);
  } catch (error) {
    process.stderr.write(`${error.message}\n${USAGE}`);
    process.exit(2);
  }
}

/** Holds all temporary files of the quick suite, so that even a failed or interrupted run leaves none behind. */
function ownTemporaryFolder() {
  const folder = mkdtempSync(join(tmpdir(), "weir-"));
  // Some tests run programs as another user.
  chmodSync(folder, 0o1777);
  process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

const projects = (...names) => names.map((name) => `--project=${name}`);

/** Steps run one after another, because computing tests would starve the servers of the other tests. */
function quickSteps() {
  const unmarked = ["--hideSkippedTests", `--testNamePattern=^(?!.*${MARK.source})`];
  const computing = ["unit", "contract", "simulation"];
  // Named by exclusion, so that no project is forgotten.
  const others = [...computing, ...FULL_PROJECTS].map((name) => `!${name}`);
  // Under coverage, simulations take many times as long.
  const covered = [
    [
      "Unit and contract tests, with coverage",
      [...projects("unit", "contract"), "--coverage", ...unmarked],
    ],
    ["Simulation tests", [...projects("simulation"), ...unmarked]],
  ];
  return [
    ...(isCovered
      ? covered
      : [["Unit, contract and simulation tests", [...projects(...computing), ...unmarked]]]),
    ["Integration tests", [...projects(...others), ...unmarked]],
  ];
}

function fullSteps() {
  // Loading every other file to find no test in it would take a minute.
  const marked = globSync("{src,test}/**/*.test.ts", { cwd: root }).filter((path) =>
    MARK.test(readFileSync(join(root, path), "utf8")),
  );
  const pattern = ["--hideSkippedTests", `--testNamePattern=${MARK.source}`];
  return [
    [
      "Tests marked [full]",
      [...projects(...FULL_PROJECTS.map((name) => `!${name}`)), ...pattern, ...marked],
    ],
    ["Slow tests", projects("long-simulation", "full", "isolated")],
  ];
}

async function runStep(title, args) {
  print(`${title}\n`);
  let [fileCount, doneCount, printedCount] = [0, 0, 0];
  const onEvent = (event) => {
    results.add(event);
    if (event.type === "start") ({ fileCount } = event);
    if (event.type !== "file") return;
    const dueCount = Math.floor((++doneCount * PROGRESS_LINES) / fileCount);
    if (dueCount === printedCount || isVerbose) return;
    printedCount = dueCount;
    const seconds = Math.round(process.uptime());
    const time = `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
    const failures = results.failed === 0 ? "" : `, ${results.failed} failed`;
    print(
      `${time.padStart(7)}  ${doneCount} of ${fileCount} files, ${results.passed} tests passed${failures}\n`,
    );
  };
  const onOutput = (text) => {
    appendFileSync(logPath, stripVTControlCharacters(text));
    if (isVerbose) print(text);
  };
  // A forgotten `.only` would hide the other tests of its file.
  await runVitest([...args, "--allowOnly=false"], {
    env: environment,
    signal: interruption.signal,
    onEvent,
    onOutput,
  });
}

// The full suite keeps its downloads in the system's folder for the next run.
if (!isFull) {
  const folder = ownTemporaryFolder();
  // Vitest and buf would write to the home directory.
  Object.assign(environment, { TMPDIR: folder, XDG_DATA_HOME: folder, XDG_CACHE_HOME: folder });
}
mkdirSync(dirname(logPath), { recursive: true });
writeFileSync(logPath, "");
for (const { name, version } of programsOfSuite(isFull).filter((one) => !findProgram(one)))
  print(
    `${name} ${version} is not installed, so its tests are skipped. The set-up needs Go or access to github.com to get it.\n`,
  );
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => interruption.abort(signal));
process.stdout.on("error", ({ code }) => interruption.abort(code));
for (const [title, args] of isFull ? fullSteps() : quickSteps())
  if (!interruption.signal.aborted) await runStep(title, args);
if (isFull && !interruption.signal.aborted) {
  // One test at a time leaves most of the machine idle.
  const checks = runCommand(process.execPath, ["scripts/check.mjs", "--background"], {
    signal: interruption.signal,
  });
  await runStep("Tests that run alone", projects("alone"));
  const { code, everything } = await checks;
  print(`Static checks\n${everything}`);
  const failure = { file: "npm run check", name: "static checks", cause: "Their report is above." };
  if (code !== 0) results.add({ type: "failed", ...failure });
}
if (interruption.signal.aborted) {
  const name = `The run was interrupted by ${interruption.signal.reason}`;
  results.add({ type: "failed", file: "", name, cause: "The remaining tests did not run." });
}
if (results.failed > 0) print(`\nThe whole output is in ${logName}.\n`);
const allowedSkips = process.env.CI === "true" ? ALLOWED_SKIPS : undefined;
const { text, isGood } = results.summary({ isVerbose, allowedSkips });
print(text);
process.exitCode = isGood ? 0 : 1;
