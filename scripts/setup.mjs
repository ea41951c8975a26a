#!/usr/bin/env node
/**
 * Prepares a checkout: installs packages, and with `--test` the programs for tests. `--full` also installs the system
 * packages of `npm run test:full`. `--packages` installs only the packages, which is enough for the static checks.
 * The script needs no packages itself, and reports its steps on stderr. It does nothing when everything is installed.
 */
import "./node-version.mjs";
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isProgramFresh, PROGRAM, root } from "./program.mjs";
import { installTools, missingTools } from "./test-tools.mjs";

const lockFile = join(root, "package-lock.json");
const stampFile = join(root, "node_modules", ".weir-setup");
const localWeir = join(root, "node_modules", ".bin", "weir");

// Without a listener, Node opens its debugger.
process.on("SIGUSR1", () => undefined);

function say(line) {
  process.stderr.write(`setup: ${line}\n`);
}

function fail(line) {
  say(line);
  process.exit(1);
}

/** Output goes to stderr, because stdout is for the program that starts afterwards. */
const CHILD_OPTIONS = { cwd: root, stdio: ["ignore", 2, 2] };

function run(command, args) {
  return spawnSync(command, args, CHILD_OPTIONS).status === 0;
}

/** Runs another script. @returns a promise of whether it succeeded */
function runScript(name, ...args) {
  return new Promise((resolve) => {
    spawn(process.execPath, [join(root, "scripts", name), ...args], CHILD_OPTIONS)
      .on("error", () => resolve(false))
      .on("exit", (code) => resolve(code === 0));
  });
}

function lockHash() {
  return createHash("sha256").update(readFileSync(lockFile)).digest("hex");
}

/** True when npm's record of node_modules has the versions of the lock file, as after a manual `npm ci`. */
function isInstalledByHand() {
  try {
    const wanted = JSON.parse(readFileSync(lockFile, "utf8")).packages;
    const present = JSON.parse(
      readFileSync(join(root, "node_modules", ".package-lock.json"), "utf8"),
    ).packages;
    return Object.entries(wanted).every(
      ([path, { version, optional, peer }]) =>
        path === "" || optional || peer || present[path]?.version === version,
    );
  } catch {
    return false;
  }
}

/** @returns whether packages had to be installed. */
function installPackages() {
  const hash = lockHash();
  if (existsSync(stampFile) && readFileSync(stampFile, "utf8") === hash) return false;
  if (!isInstalledByHand()) {
    say("installing packages (npm ci), about half a minute");
    if (!run("npm", ["ci", "--no-audit", "--no-fund", "--loglevel=error"])) {
      fail("npm ci failed, see above; fix it and start again.");
    }
  }
  writeFileSync(stampFile, hash);
  return true;
}

/** Links the command into node_modules/.bin for `npx weir`; npm links only commands of other packages there. */
function linkCommand() {
  if (existsSync(localWeir)) return;
  try {
    symlinkSync(join("..", "..", "scripts", "weir.mjs"), localWeir);
  } catch (error) {
    say(`cannot link node_modules/.bin/weir (${error.code}); use node scripts/weir.mjs instead`);
  }
}

/** A commit that changes no source still changes the output of `weir version`. */
function isBuildOfThisCommit() {
  const stored = join(root, "dist", PROGRAM, "../COMMIT");
  const { stdout } = spawnSync(process.execPath, [join(root, "scripts/commit.mjs")]);
  return existsSync(stored) && readFileSync(stored).equals(stdout);
}

/** Builds the command, which then starts a second faster than from its sources. */
async function buildProgram() {
  if (isProgramFresh() && isBuildOfThisCommit()) return;
  say("building weir, as npm run build does");
  if (!(await runScript("build-program.mjs"))) {
    say("the build failed, see above; continuing with the sources");
  }
}

/**
 * Runs npx once, because on its first run it installs the checkout's command into its cache. Several first runs at
 * the same time would all install it and wait for each other. `--no`: never a package of that name from the registry.
 */
function prepareNpx() {
  spawnSync("npx", ["--no", "--", "weir", "--version"], { cwd: root, stdio: "ignore" });
}

async function prepareTests() {
  // Go mostly computes while apt mostly waits for the network and the disk, so they run at the same time.
  const programs = runScript("install-programs.mjs", ...process.argv.slice(2));
  // Only the full suite may change the machine.
  if (process.argv.includes("--full")) installTools(missingTools(), { say, run });
  await programs;
}

if (process.platform === "win32") {
  fail(
    "Weir does not run on native Windows. Use WSL: install it with `wsl --install`, " +
      "then install Node, clone Weir and run this command inside WSL.",
  );
}

const isFirst = installPackages();
linkCommand();
if (process.argv.includes("--test")) await prepareTests();
else if (!process.argv.includes("--packages")) {
  await buildProgram();
  if (isFirst) prepareNpx();
}
