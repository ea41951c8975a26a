import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { REPOSITORY_ROOT } from "./snapshot.ts";

/** Finds string literals in Weir's source that match `pattern`. Covers names that a running mesh rarely prints. */
export function sourceLiterals(pattern: RegExp): string[] {
  const literal = new RegExp(`(?<=")${pattern.source}(?=")`, "g");
  return globSync("src/**/*.ts", {
    cwd: REPOSITORY_ROOT,
    exclude: ["src/gen/**", "**/*.test.ts"],
  }).flatMap((path) => readFileSync(join(REPOSITORY_ROOT, path), "utf8").match(literal) ?? []);
}
