import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

test("undici is pinned to the tested version, because any release may move its private modules", () => {
  const manifest = readFileSync(new URL("../../../../../package.json", import.meta.url), "utf8");
  expect(JSON.parse(manifest).dependencies.undici).toMatch(/^\d+\.\d+\.\d+$/);
});
