/** Builds the Go programs that the benchmarks use. */

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { pathOf } from "./processes.ts";

/** Builds `source` once. @returns the binary, kept for the next run. @throws Error that names the fix. */
export async function goProgram(source: string, version: string): Promise<string> {
  const folder = join(tmpdir(), `weir-bench-go-${source.replaceAll("/", "-")}-${version}`);
  const binary = join(folder, basename(source.replace(/\/v\d+$/, "")));
  if (existsSync(binary)) return binary;
  const env = { ...process.env, GOBIN: folder };
  await promisify(execFile)("go", ["install", `${source}@${version}`], { env }).catch(
    (cause: unknown) => {
      throw new Error(`${source} could not be built: it needs Go 1.27 or newer`, { cause });
    },
  );
  return binary;
}

const built = new Map<string, Promise<string>>();

/** Builds a Go module in a folder of `bench`, once per process. @returns the binary. @throws Error that names the fix. */
export function ownGoProgram(folder: string): Promise<string> {
  const binary = built.get(folder) ?? build(folder);
  built.set(folder, binary);
  return binary;
}

async function build(folder: string): Promise<string> {
  const binary = join(tmpdir(), "weir-bench-go", folder.replaceAll("/", "-"));
  await promisify(execFile)("go", ["build", "-o", binary, "."], { cwd: pathOf(folder) }).catch(
    (cause: unknown) => {
      throw new Error(`bench/${folder} could not be built: it needs Go 1.27 or newer`, { cause });
    },
  );
  return binary;
}
