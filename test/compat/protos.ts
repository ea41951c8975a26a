import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "./snapshot.ts";

const IMAGE = "test/compat/surface/protos.binpb";

/** @returns what it printed when it failed, else `""` */
function buf(...args: string[]): string {
  const program = join(ROOT, "node_modules/.bin/buf");
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd: ROOT,
    encoding: "utf8",
  });
  return status === 0 ? "" : `buf ${args[0]} failed: ${error ?? ""}${stdout}${stderr}`;
}

/** What breaks users of the committed image, by the rules in buf.yaml; `""` when nothing does. */
export function brokenProtos(): string {
  return buf("breaking", "--against", IMAGE);
}

/** Replaces the image, unless that would drop something. @returns the problem, or `""` */
export function recordProtos(): string {
  return (
    brokenProtos() || buf("build", "--path", "proto/weir", "--exclude-source-info", "-o", IMAGE)
  );
}
