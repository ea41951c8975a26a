/** Builds the CLI of an earlier release. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { Stage } from "../harness/stage.ts";

/** The commit of release 0.4.0, the oldest release that can run beside this build. */
export const LATEST_RELEASE = "719327a3f";

const ROOT = join(import.meta.dirname, "../../..");
const PROGRAM = "dist/apps/cli/main.js";

/** The parts of a commit from which its CLI is built. */
const BUILD_INPUTS = ["package.json", "package-lock.json", "scripts", "src"];

export interface Release {
  readonly version: string;
  /** The path of the CLI's entry script. */
  readonly main: string;
}

/** @param main the path of the bundled CLI, at `dist/apps/cli/main.js` in its package */
export function readRelease(main: string): Release {
  const { version } = JSON.parse(
    readFileSync(join(dirname(main), "../../../package.json"), "utf8"),
  );
  return { version, main };
}

/** @param checkout a checkout with its packages installed, which is not modified. Default: a cached build of `commit`. */
export function buildEarlierRelease(
  stage: Pick<Stage, "directory" | "note">,
  commit: string,
  checkout: string | undefined,
): Release {
  if (checkout !== undefined) {
    const needed = ["node_modules", "scripts/build-program.mjs"].find(
      (path) => !existsSync(join(checkout, path)),
    );
    if (needed !== undefined)
      throw new Error(
        `--checkout: ${checkout} has no ${needed}; name a checkout of ${commit} or later, after npm ci`,
      );
    return build(resolve(checkout), join(stage.directory, "release"));
  }
  const cached = join(ROOT, "node_modules/.cache/weir-releases", commit);
  if (!existsSync(cached)) {
    stage.note(`building ${commit} from the git history, once`);
    const sources = mkdtempSync(join(tmpdir(), "weir-release-"));
    const fresh = `${cached}.${process.pid}`;
    try {
      unpack(commit, sources, BUILD_INPUTS);
      // Installing the packages takes many times longer than the build.
      if (hasPackagesOf(sources))
        symlinkSync(join(ROOT, "node_modules"), join(sources, "node_modules"));
      else installPackages(sources);
      build(sources, fresh);
      renameSync(fresh, cached);
    } finally {
      for (const folder of [sources, fresh]) rmSync(folder, { recursive: true, force: true });
    }
  }
  return readRelease(join(cached, PROGRAM));
}

/** Unpacks a commit into an empty directory, and installs its dependencies. */
export function checkOutCommit(commit: string, directory: string): void {
  unpack(commit, directory, []);
  installPackages(directory);
}

/** Whether this checkout locks every package of the other checkout at the same version. */
function hasPackagesOf(checkout: string): boolean {
  const lockedIn = (folder: string): Record<string, { version?: string }> =>
    JSON.parse(readFileSync(join(folder, "package-lock.json"), "utf8")).packages;
  const own = lockedIn(ROOT);
  // The empty path is the project itself.
  return Object.entries(lockedIn(checkout)).every(
    ([path, { version }]) => path === "" || own[path]?.version === version,
  );
}

function installPackages(directory: string): void {
  execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], {
    cwd: directory,
    stdio: ["ignore", 2, 2],
  });
}

/** Whether the git history contains the commit, which a shallow clone may lack. */
export function isInHistory(commit: string): boolean {
  return spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).status === 0;
}

/** @param paths the files and folders to unpack, or none for the whole commit */
export function unpack(commit: string, directory: string, paths: readonly string[]): void {
  execFileSync("tar", ["-x", "-C", directory], { input: archive(commit, paths) });
}

function archive(commit: string, paths: readonly string[]): Buffer {
  try {
    return execFileSync("git", ["archive", commit, ...paths], {
      cwd: ROOT,
      maxBuffer: 2 ** 28,
      stdio: "pipe",
    });
  } catch (cause) {
    throw new Error(
      `the git history has no commit ${commit}: run git fetch --unshallow, or name a checkout of it with --checkout FOLDER`,
      { cause },
    );
  }
}

function build(checkout: string, target: string): Release {
  mkdirSync(target, { recursive: true });
  cpSync(join(checkout, "package.json"), join(target, "package.json"));
  execFileSync(process.execPath, [
    join(checkout, "scripts/build-program.mjs"),
    join(target, "dist"),
  ]);
  return readRelease(join(target, PROGRAM));
}
