import type { CliContext } from "./context.ts";

/** Drops `npx` from suggested commands unless Weir runs through npm, because `npx weir` could fetch another package. */
export function dropNpxUnlessInNpm(text: string, { env }: Pick<CliContext, "env">): string {
  return env["npm_execpath"] === undefined ? text.replaceAll(" npx weir ", " weir ") : text;
}
