/**
 * Runs a suite of `test/suites.ts`: `npm test`, `npm run test:full` (`--full`) or `npm run test:release` (`--release`). It prints
 * its progress and each failure at once, then a summary, and last the line `N passed, N failed, N skipped`.
 */
import { randomInt } from "node:crypto";
import { appendFileSync, chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { parseArgs, stripVTControlCharacters } from "node:util";
import { findProgram, programsOfSuite } from "./pinned-programs.ts";
import { environment, root } from "./run-step.mjs";
import { ALLOWED_SKIPS } from "./test/allowed-skips.ts";
import { growthReport, readRecordOrExit, recordPath, writeDurations } from "./test/durations.ts";
import { failureLines, Results } from "./test/results.ts";
import { runVitest } from "./test/run-vitest.ts";
import { argumentsOf, COVERED_STEPS, filesOf, groupOf, SUITES } from "./test/suites.ts";

/** Each step prints this many lines, however slow the machine is. */
const PROGRESS_LINES = 8;

const USAGE = `Usage: npm test|run test:full|run test:release [-- OPTIONS] [FILE...]
  --verbose            Also print the log, every skipped test and the slowest files.
  --coverage           Fail if the unit and contract tests cover too little of core (npm test only).
  --group=NAME         Run one group (test:release only).
  --shard=INDEX/COUNT  Run one of several parts of similar duration, such as 1/3.
  --record             Record the durations of the files that pass, in scripts/test.
To run the tests of all suites below a path: npx vitest run PATH
`;

const {
  suite,
  chosenFiles,
  verbose: isVerbose,
  coverage: isCovered,
  record: isRecorded,
  shard,
} = flags();
const record = readRecordOrExit(suite);
const logName = `node_modules/.cache/weir-tests/${suite}.log`;
const logPath = join(root, logName);
const results = new Results();
const interruption = new AbortController();
const print = (text) => process.stdout.write(text);

function flags() {
  const flag = { type: "boolean", default: false };
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        full: flag,
        release: flag,
        verbose: flag,
        coverage: flag,
        record: flag,
        group: { type: "string" },
        shard: { type: "string" },
        help: flag,
      },
    });
    if (values.full && values.release) throw new Error("Use only one of --full and --release.");
    const suite = ["full", "release"].find((name) => values[name]) ?? "quick";
    if (values.coverage && (suite !== "quick" || positionals.length > 0))
      throw new Error("Only the whole of npm test measures coverage.");
    if (values.group !== undefined && (suite !== "release" || positionals.length > 0))
      throw new Error("Only npm run test:release has groups, and a group takes no files.");
    const [, index, count] = /^([1-9]\d*)\/([1-9]\d*)$/.exec(values.shard ?? "1/1") ?? [];
    if (!(Number(index) <= Number(count))) throw new Error(`There is no shard "${values.shard}".`);
    if ([values.coverage, values.record, values.shard].filter(Boolean).length > 1)
      throw new Error("Use only one of --coverage, --record and --shard.");
    if (!values.help)
      return { ...values, suite, chosenFiles: choose(suite, values.group, positionals) };
    process.stdout.write(USAGE);
    process.exit(0);
  } catch (error) {
    process.stderr.write(`${error.message}\n${USAGE}`);
    process.exit(2);
  }
}

/** @returns the files to run, or `undefined` for the whole suite */
function choose(suite, group, paths) {
  if (group === undefined && paths.length === 0) return undefined;
  const all = SUITES[suite].steps.flatMap(filesOf);
  if (group !== undefined) {
    const groups = Map.groupBy(all, groupOf);
    if (groups.has(group)) return groups.get(group);
    throw new Error(
      `There is no group "${group}". Choose from: ${[...groups.keys()].sort().join(", ")}.`,
    );
  }
  const files = paths.map((path) => relative(root, resolve(process.env.INIT_CWD ?? ".", path)));
  const unknown = files.find((file) => !all.includes(file));
  if (unknown === undefined) return files;
  throw new Error(
    `${SUITES[suite].command} has no file ${unknown}. To run any file or folder: npx vitest run PATH`,
  );
}

/** Holds all temporary files of the quick suite, so that even a failed or interrupted run leaves none behind. */
function ownTemporaryFolder() {
  const folder = mkdtempSync(join(tmpdir(), "weir-"));
  // Some tests run programs as another user.
  chmodSync(folder, 0o1777);
  process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

async function runStep(step) {
  const { title, isBackground = false } = step;
  const files = chosenFiles && filesOf(step).filter((file) => chosenFiles.includes(file));
  if (interruption.signal.aborted || files?.length === 0) return;
  print(`${title}${isBackground ? ", in the background" : ""}\n`);
  let [fileCount, doneCount, printedCount] = [0, 0, 0];
  const onEvent = (event) => {
    // In the background, the elapsed time only shows how busy the other tests kept the machine.
    const isStarved = isBackground && event.type === "file";
    results.add(isStarved ? { ...event, durationMs: event.cpuMs } : event);
    if (event.type === "start") ({ fileCount } = event);
    if (event.type === "failed") print(`${failureLines(event, false).join("\n")}\n`);
    if (event.type !== "file" || isBackground) return;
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
  // A step may have fewer files than there are shards.
  const part = shard === undefined ? [] : [`--shard=${shard}`, "--passWithNoTests"];
  await runVitest([...argumentsOf(step, files), ...part], {
    env: { ...environment, WEIR_TEST_SUITE: suite },
    isBackground,
    signal: interruption.signal,
    onEvent,
    onOutput,
  });
}

// The other suites keep their downloads in the system's folder for the next run.
if (suite === "quick") {
  const folder = ownTemporaryFolder();
  // Vitest and buf would write to the home directory.
  Object.assign(environment, { TMPDIR: folder, XDG_DATA_HOME: folder, XDG_CACHE_HOME: folder });
}
if (suite === "release") {
  environment.WEIR_TEST_SEED ??= String(randomInt(1_000_000, 1_000_000_000));
  print(
    `To repeat this run with the same seeds, set WEIR_TEST_SEED=${environment.WEIR_TEST_SEED}.\n`,
  );
}
// Maven's builds end before the JVM's optimising compiler pays off.
environment.MAVEN_OPTS = `-XX:TieredStopAtLevel=1 ${environment.MAVEN_OPTS ?? ""}`;
mkdirSync(dirname(logPath), { recursive: true });
writeFileSync(logPath, "");
for (const { name, version } of programsOfSuite(suite !== "quick").filter(
  (one) => !findProgram(one),
))
  print(
    `${name} ${version} is not installed, so its tests are skipped. The set-up needs Go or access to github.com to get it.\n`,
  );
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => interruption.abort(signal));
process.stdout.on("error", ({ code }) => interruption.abort(code));
let background = Promise.resolve();
for (const step of isCovered ? COVERED_STEPS : SUITES[suite].steps) {
  if (step.isBackground) background = background.then(() => runStep(step));
  else await runStep(step);
}
await background;
if (interruption.signal.aborted) {
  const name = `The run was interrupted by ${interruption.signal.reason}`;
  results.add({ type: "failed", file: "", name, cause: "The remaining tests did not run." });
}
writeDurations(join(dirname(logPath), `durations-${suite}.tsv`), results.durations);
const grown = growthReport(results.durations, record);
if (grown.length > 0) print(`\n${grown.join("\n")}\n`);
if (results.failed > 0) print(`\nThe whole output is in ${logName}.\n`);
if (results.passed + results.failed === 0)
  print(`\nNo test ran.${shard === undefined ? "" : " Use fewer shards."}\n`);
const isCi = !["", "0", "false"].includes(process.env.CI ?? "");
const allowedSkips = isCi ? ALLOWED_SKIPS : undefined;
const { text, isGood } = results.summary({ isVerbose, allowedSkips });
if (isRecorded) writeDurations(recordPath(suite), results.updated(readRecordOrExit(suite)));
print(text);
// A file whose tests are all marked for another suite has nothing to run, but still needs a record.
process.exitCode = isGood || (isRecorded && !isCi && results.failed === 0) ? 0 : 1;
