/**
 * `npm run build [FOLDER]` builds the command `weir`, and the library with declarations and source maps, into
 * FOLDER (`dist`). The result is moved there at the end, so that a failed build leaves the previous one intact,
 * and a successful one leaves no old files.
 */
import "./node-version.mjs";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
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
function npmIn(folder, ...args) {
  const where = ["--no-global", "--location=project", `--prefix=${folder}`, "--no-dry-run"];
  const what = ["--package-lock", "--include=optional", "--ignore-scripts"];
  return run("npm", [...args, ...where, ...what, "--no-audit", "--no-fund", "--loglevel=error"]);
}

/** The development packages that the build needs: compiler, bundler, and what only the bundle contains. */
const BUILD_PACKAGES = /^(typescript|rolldown|@opentelemetry\/.+)$/;

/** Installs only the build's packages and the dependencies, at their locked versions. All development packages would take twice as long. */
async function installBuildTools() {
  const folder = join(root, `dist.${process.pid}.tools`);
  try {
    const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
    const needed = Object.entries(manifest.devDependencies).filter(([name]) =>
      BUILD_PACKAGES.test(name),
    );
    manifest.devDependencies = Object.fromEntries(needed);
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
    for (const name of ["package-lock.json", ".npmrc"]) {
      if (existsSync(join(root, name))) cpSync(join(root, name), join(folder, name));
    }
    if (!(await npmIn(folder, "ci", "--include=dev"))) return false;
    rmSync(join(root, "node_modules"), { recursive: true, force: true });
    renameSync(join(folder, "node_modules"), join(root, "node_modules"));
    return true;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Removes temporarily installed build tools afterwards, because `npm install FOLDER` uses the checkout itself as the package. */
async function buildWithTools(target) {
  if (hasBuildTools()) return await build(target);
  process.stderr.write("build: installing the build's packages (npm ci)\n");
  if (!(await installBuildTools())) return false;
  const isBuilt = await build(target);
  return (await npmIn(root, "prune", "--omit=dev", "--no-save")) && isBuilt;
}

async function build(target) {
  const fresh = `${target}.${process.pid}.new`;
  const former = `${target}.${process.pid}.old`;
  try {
    // Types are checked by `npm run check`. Without them, installing a checkout takes half the time.
    const library = ["-p", "tsconfig.build.json", "--noCheck", "--outDir", fresh];
    if (!(await run("tsc", library))) return false;
    if (!(await run(process.execPath, [join(root, "scripts/build-program.mjs"), fresh])))
      return false;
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
