/** Bundles `weir` as it ships, and rebuilds only when the sources change. The bundle starts four times faster. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The files outside `src` that affect the bundle. */
const INPUTS = [
  "package.json",
  "package-lock.json",
  "scripts/build-program.mjs",
  "scripts/program.mjs",
];

/** How long unused builds are kept. Longer than any test run, so that no build is removed while in use. */
const KEEP_UNUSED_MS = 6 * 3_600_000;

/**
 * Returns the path of the bundle of the current sources, and builds it if needed. Each build has an immutable folder
 * named by the hash of its inputs, so it cannot be stale, and concurrent runs do not conflict. `dist` is unsuitable,
 * because `npm pack` replaces it.
 */
export function ensureProgramBundle(root = ROOT): string {
  const builds = join(root, "node_modules", ".cache", "weir-programs");
  const home = join(builds, hashOfInputs(root));
  if (existsSync(home)) {
    utimesSync(home, new Date(), new Date());
    return join(home, "dist", "apps", "cli", "main.js");
  }
  mkdirSync(builds, { recursive: true });
  removeUnused(builds);
  const fresh = mkdtempSync(`${home}.new-`);
  try {
    cpSync(join(root, "package.json"), join(fresh, "package.json"));
    const script = join(root, "scripts", "build-program.mjs");
    execFileSync(process.execPath, [script, join(fresh, "dist")], { stdio: "pipe" });
    // Discard the build if a source changed while it ran, because it would match neither hash.
    if (home === join(builds, hashOfInputs(root))) publish(fresh, home);
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
  return ensureProgramBundle(root);
}

function hashOfInputs(root: string): string {
  const sources = readdirSync(join(root, "src"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.endsWith(".test.ts"))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)));
  const hash = createHash("sha256");
  for (const path of [...INPUTS, ...sources.sort()]) {
    const content = readFileSync(join(root, path));
    hash.update(`${path} ${content.length}\n`).update(content);
  }
  return hash.digest("hex").slice(0, 16);
}

function publish(fresh: string, home: string): void {
  try {
    renameSync(fresh, home);
  } catch (error) {
    // Another process has already published the same build.
    if (!existsSync(home)) throw error;
  }
}

function removeUnused(builds: string): void {
  for (const name of readdirSync(builds)) {
    const usedAtMs = statSync(join(builds, name), { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - usedAtMs > KEEP_UNUSED_MS) {
      rmSync(join(builds, name), { recursive: true, force: true });
    }
  }
}
