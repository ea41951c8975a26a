import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { REPOSITORY_ROOT } from "./snapshot.ts";

const IMAGE = "test/compat/surface/protos.binpb";

/** Runs `buf`. @returns its output if it failed, or else `""` */
function buf(...args: string[]): string {
  const program = join(REPOSITORY_ROOT, "node_modules/.bin/buf");
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd: REPOSITORY_ROOT,
    encoding: "utf8",
  });
  return status === 0 ? "" : `buf ${args[0]} failed: ${error ?? ""}${stdout}${stderr}`;
}

/** Returns the breaking changes against the committed proto image, by the rules in buf.yaml; `""` for none. */
export function breakingProtoChanges(): string {
  return buf("breaking", "--against", IMAGE);
}

/** Rebuilds the committed proto image, unless there are breaking changes. @returns the error, or `""` */
export function recordProtos(): string {
  return (
    breakingProtoChanges() ||
    buf("build", "--path", "proto/weir", "--exclude-source-info", "-o", IMAGE)
  );
}
