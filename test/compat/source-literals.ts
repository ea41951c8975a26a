import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./snapshot.ts";

/** Finds matching string literals in the product's source, for names that a running mesh rarely outputs. */
export function sourceLiterals(pattern: RegExp): string[] {
  const literal = new RegExp(`(?<=")${pattern.source}(?=")`, "g");
  return globSync("src/**/*.ts", { cwd: ROOT, exclude: ["src/gen/**", "**/*.test.ts"] }).flatMap(
    (path) => readFileSync(join(ROOT, path), "utf8").match(literal) ?? [],
  );
}
