import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { withMavenLock } from "../../support/programs/maven-lock.ts";
import { runProgramIn } from "../../support/programs/npm.ts";

/**
 * Builds a Java program, unless the build is cached.
 * @param sources a folder with the program and its `pom.xml`.
 * @param builds a folder that caches builds between runs.
 * @param main the main class.
 * @param properties Maven properties for the `pom.xml`.
 * @returns the command that starts the program.
 * @throws Error if Maven or a JDK (25 or newer) is missing, or Maven cannot download its packages.
 */
export async function buildJavaProgram(
  sources: string,
  builds: string,
  main = "Client",
  properties: Readonly<Record<string, string>> = {},
): Promise<readonly string[]> {
  const defined = Object.entries(properties).map(([name, value]) => `-D${name}=${value}`);
  const hash = createHash("sha256").update(defined.join());
  for (const name of ["pom.xml", `${main}.java`]) hash.update(await readFile(join(sources, name)));
  const folder = join(builds, `java-${hash.digest("hex").slice(0, 16)}`);
  if (!existsSync(join(folder, `${main}.class`))) {
    const unfinished = await build(sources, builds, main, defined);
    await rm(folder, { recursive: true, force: true });
    await rename(unfinished, folder);
  }
  return ["java", "-cp", `${folder}:${join(folder, "*")}`, main];
}

/** Builds into a temporary folder, because runs may build concurrently or be interrupted. */
async function build(
  sources: string,
  builds: string,
  main: string,
  defined: readonly string[],
): Promise<string> {
  await mkdir(builds, { recursive: true, mode: 0o700 });
  const unfinished = await mkdtemp(join(builds, "unfinished-"));
  const copy = ["dependency:copy-dependencies", "-DincludeScope=runtime"];
  const mvn = ["--quiet", "--batch-mode", ...defined, ...copy, `-DoutputDirectory=${unfinished}`];
  await withMavenLock(() => runTool(sources, "mvn", mvn));
  await runTool(sources, "javac", ["-cp", join(unfinished, "*"), "-d", unfinished, `${main}.java`]);
  return unfinished;
}

async function runTool(cwd: string, command: string, args: readonly string[]): Promise<void> {
  try {
    await runProgramIn(cwd, command, args);
  } catch (error) {
    const { cause } = error as { readonly cause: NodeJS.ErrnoException };
    if (cause.code === "ENOENT") throw new Error(`${command} is not installed`, { cause });
    throw error;
  }
}
