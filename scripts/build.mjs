/**
 * `npm run build [FOLDER]` builds the command `weir`, and the library with declarations and source maps, into
 * FOLDER (`dist`). The result is moved there at the end, so that a failed build leaves the previous one intact,
 * and a successful one leaves no old files.
 */
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { hasBuildTools } from "./program.mjs";
import { root, runCommand } from "./run-step.mjs";

/**
 * The compiler rewrites import paths to `.js` in code, but leaves `.ts` in declarations, although the package
 * has no such files. Most versions of TypeScript then find the `.d.ts`, but only `.js` works everywhere.
 */
const TYPESCRIPT_SPECIFIER = /((?:from|import)\s*\(?\s*")(\.{1,2}\/[^"]+)\.ts(")/g;

function rewriteDeclarations(folder) {
  for (const name of readdirSync(folder, { recursive: true })) {
    if (!name.endsWith(".d.ts")) continue;
    const path = join(folder, name);
    const text = readFileSync(path, "utf8");
    const rewritten = text.replace(TYPESCRIPT_SPECIFIER, "$1$2.js$3");
    if (rewritten !== text) writeFileSync(path, rewritten);
  }
}

/** @returns whether it succeeded. Prints its output only after a failure. */
async function run(command, args) {
  const { code, everything } = await runCommand(command, args);
  if (code !== 0) process.stderr.write(everything);
  return code === 0;
}

/** An outer npm passes its flags on, but those about where and what to install must not apply here. */
const HERE = [
  ...["--no-global", "--location=project", `--prefix=${root}`, "--no-dry-run", "--package-lock"],
  ...["--include=optional", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"],
];

/**
 * The compiler, the bundler and the packages that only the bundle contains are development packages. A checkout
 * without them gets them for the build alone, because `npm install FOLDER` makes it the installed package.
 */
async function buildWithTools(target) {
  if (hasBuildTools()) return await build(target);
  process.stderr.write("build: installing the build's packages (npm ci), about half a minute\n");
  if (!(await run("npm", ["ci", "--include=dev", ...HERE]))) return false;
  const isBuilt = await build(target);
  return (await run("npm", ["prune", "--omit=dev", "--no-save", ...HERE])) && isBuilt;
}

async function build(target) {
  const fresh = `${target}.${process.pid}.new`;
  const former = `${target}.${process.pid}.old`;
  try {
    // Types are checked by `npm run check`. Without them, installing a checkout takes half the time.
    const library = ["-p", "tsconfig.build.json", "--noCheck", "--outDir", fresh];
    if (!(await run("tsc", library))) return false;
    if (!(await run("node", [join(root, "scripts/build-program.mjs"), fresh]))) return false;
    rewriteDeclarations(fresh);
    moveAway(target, former);
    renameSync(fresh, target);
    return true;
  } finally {
    rmSync(fresh, { recursive: true, force: true });
    rmSync(former, { recursive: true, force: true });
  }
}

function moveAway(target, former) {
  try {
    renameSync(target, former);
  } catch (error) {
    if (error.code !== "ENOENT") throw error;
  }
}

process.exitCode = (await buildWithTools(resolve(root, process.argv[2] ?? "dist"))) ? 0 : 1;
