import { expect, test } from "vitest";
import { dropNpxUnlessInNpm } from "./as-installed.ts";

test.each([
  [{ npm_execpath: "/npm" }, "  WEIR_JOIN=TOKEN npx weir server"],
  [{}, "  WEIR_JOIN=TOKEN weir server"],
])("with the environment %j, a suggested command is printed as %s", (env, line) => {
  expect(dropNpxUnlessInNpm("  WEIR_JOIN=TOKEN npx weir server", { env })).toBe(line);
});
