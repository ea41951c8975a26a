#!/usr/bin/env node
/**
 * npm runs this script when a checkout becomes a package: for `npm install` of a folder or git address, and for
 * `npm pack`. It builds `dist`. Only Node and npm are required; missing packages are installed.
 */
import { realpathSync } from "node:fs";
import { isProgramFresh, root } from "./program.mjs";

const { npm_command: command, npm_config_global, npm_config_local_prefix: project } = process.env;

/** True for `npm install` or `npm ci` in the checkout itself, whose programs run from their sources. */
const isForWorkHere =
  ["install", "ci"].includes(command) &&
  npm_config_global !== "true" &&
  process.env.npm_config_location !== "global" &&
  realpathSync(project ?? "/") === root;

/** True for `npx weir` in a checkout whose command is built already, by `npm start`. */
const isForNpxHere = command === "exec" && isProgramFresh();

if (!isForWorkHere && !isForNpxHere) await import("./build.mjs");
