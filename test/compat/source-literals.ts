import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./snapshot.ts";

/** Whole string literals of the shipped sources. For names that a running mesh shows only in rare states. */
export function sourceLiterals(pattern: RegExp): string[] {
  const literal = new RegExp(`(?<=")${pattern.source}(?=")`, "g");
  return globSync("src/**/*.ts", { cwd: ROOT, exclude: ["src/gen/**", "**/*.test.ts"] }).flatMap(
    (path) => readFileSync(join(ROOT, path), "utf8").match(literal) ?? [],
  );
}
