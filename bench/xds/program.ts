/** The Go half of the xds bench: a server made with go-control-plane, and the client of both servers. */
import { execFile } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { pathOf } from "../processes.ts";

let built: Promise<string> | undefined;

/** Builds `xds/go` once a run; Go itself knows what has changed. @returns the binary. @throws Error that names the fix. */
export function xdsProgram(): Promise<string> {
  built ??= build();
  return built;
}

async function build(): Promise<string> {
  const binary = join(tmpdir(), "weir-bench-xds-go", "xds");
  await promisify(execFile)("go", ["build", "-o", binary, "."], { cwd: pathOf("xds/go") }).catch(
    (cause: unknown) => {
      throw new Error("bench/xds/go could not be built: it needs Go 1.26 or newer", { cause });
    },
  );
  return binary;
}
