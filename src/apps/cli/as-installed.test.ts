import { expect, test } from "vitest";
import { dropNpxUnlessInNpm } from "./as-installed.ts";

test.each([
  [{ npm_execpath: "/npm" }, "  npx weir server"],
  [{}, "  weir server"],
])("with the environment %j, a suggested command is printed as %s", (env, line) => {
  expect(dropNpxUnlessInNpm("  npx weir server", { env })).toBe(line);
});
