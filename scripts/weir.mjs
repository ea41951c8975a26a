#!/usr/bin/env node
/**
 * The `weir` command. It runs the built program, or the sources in a checkout where they are newer. Written in
 * JavaScript for any Node, so that an old one gets a message instead of a syntax error, or is replaced by the
 * checkout's own Node.
 */
import { spawn, spawnSync } from "node:child_process";
import { closeSync, existsSync, openSync, realpathSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isNodeRecentEnough, NODE_NEEDED } from "./node-version.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const source = join(root, "src", "apps", "cli", "main.ts");
const built = join(root, "dist", "apps", "cli", "main.js");

/** The signals of src/shared/core/signals.ts, which an old Node cannot load. */
const SIGNALS = "HUP TERM INT QUIT USR1 USR2 WINCH ALRM VTALRM URG IO PWR CONT".split(" ");
const JOB_CONTROL_SIGNALS = ["TSTP", "TTIN", "TTOU"];

/** SIGKILL cannot be forwarded, so the child watches this process. Workers inherit the module, but have another parent. */
const END_WITH_PARENT =
  `data:text/javascript,if (process.ppid === ${process.pid}) setInterval(() => ` +
  `process.ppid === ${process.pid} || process.kill(process.pid, "SIGKILL"), 250).unref()`;

// Without a listener, Node opens its debugger.
process.on("SIGUSR1", () => undefined);

// These programs reload on SIGHUP. Until they read their settings, there is nothing to reload, and the signal must not end them.
if (["server", "agent", "gateway", "dev"].includes(process.argv[2]))
  process.on("SIGHUP", () => undefined);

function hasTerminal() {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

function fail(sentence) {
  process.stderr.write(`weir: ${sentence}\n`);
  process.exit(1);
}

/** Runs the program with the project's own Node, as if it had been called directly. */
function handOver(program) {
  // The arguments may hold a secret. The child shows them in the process list, and masks the secrets.
  process.title = "weir";
  const node = join(root, "node_modules", ".bin", "node");
  if (!existsSync(node)) setUp();
  const args = [
    "--disable-sigusr1",
    `--import=${END_WITH_PARENT}`,
    program,
    ...process.argv.slice(2),
  ];
  const child = spawn(node, args, { stdio: "inherit" });
  for (const name of hasTerminal() ? SIGNALS : [...SIGNALS, ...JOB_CONTROL_SIGNALS]) {
    // A terminal sends Ctrl-C to both processes; the program treats two signals at once as one.
    process.on(`SIG${name}`, () => child.kill(`SIG${name}`));
  }
  child.on("error", (error) => fail(`cannot start ${node}: ${error.message}`));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

function setUp() {
  const { status } = spawnSync(process.execPath, [join(root, "scripts", "setup.mjs")], {
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) process.exit(1);
}

/** `npx` puts the checkout's tools first in PATH, and its Node would replace the user's in `weir agent -- node app.js`. */
function dropOwnToolsFromPath() {
  const { npm_command: command, PATH = "" } = process.env;
  const tools = join(root, "node_modules", ".bin");
  if (command !== "exec") return;
  const isOwn = (folder) => existsSync(folder) && realpathSync(folder) === realpathSync(tools);
  if (existsSync(tools))
    process.env.PATH = PATH.split(delimiter)
      .filter((folder) => !isOwn(folder))
      .join(delimiter);
}

async function runCheckout() {
  dropOwnToolsFromPath();
  const { hasBuildTools, isProgramFresh } = await import("./program.mjs");
  // The sources need development packages, which a folder that was only installed from does not have.
  const isInstalled = !hasBuildTools() && existsSync(built);
  const program = isInstalled || isProgramFresh() ? built : source;
  const hasPackages =
    existsSync(join(root, "node_modules", ".package-lock.json")) &&
    (isInstalled || hasBuildTools());
  // Early versions of Node 23 cannot run TypeScript, which `process.features` shows.
  const canRun = program === built || Boolean(process.features.typescript);
  if (isNodeRecentEnough(process.version) && hasPackages && canRun) {
    await import(pathToFileURL(program).href);
  } else handOver(program);
}

if (existsSync(source)) await runCheckout();
else if (isNodeRecentEnough(process.version)) await import(pathToFileURL(built).href);
else {
  fail(
    `needs Node ${NODE_NEEDED} or newer, this is ${process.version}: ` +
      "install a newer one, for example with `npm install -g n && n lts`.",
  );
}
