#!/usr/bin/env node
/**
 * The `weir` command. It runs the built program, or the sources in a checkout where they are newer. Written in
 * JavaScript, so that an old Node gets a message instead of a syntax error.
 */
import "./node-version.mjs";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const source = join(root, "src", "apps", "cli", "main.ts");
const built = join(root, "dist", "apps", "cli", "main.js");

// Without a listener, Node opens its debugger.
process.on("SIGUSR1", () => undefined);

// These programs reload on SIGHUP. Until they read their settings, there is nothing to reload, and the signal must not end them.
if (["server", "agent", "gateway", "dev"].includes(process.argv[2]))
  process.on("SIGHUP", () => undefined);

function setUp() {
  const { status } = spawnSync(process.execPath, [join(root, "scripts", "setup.mjs")], {
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) process.exit(1);
}

/** Installs the checkout's packages if they are missing. @returns the path of the program to run */
async function prepareCheckout() {
  const { hasBuildTools, isProgramFresh } = await import("./program.mjs");
  // The sources need development packages, which a folder that was only installed from does not have.
  const isInstalled = !hasBuildTools() && existsSync(built);
  const hasPackages =
    existsSync(join(root, "node_modules", ".package-lock.json")) &&
    (isInstalled || hasBuildTools());
  if (!hasPackages) setUp();
  return !hasBuildTools() || isProgramFresh() ? built : source;
}

await import(pathToFileURL(existsSync(source) ? await prepareCheckout() : built).href);
