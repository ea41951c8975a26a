import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

test("the range of undici ends at a tested version, because any release may move its private modules", () => {
  const manifest = readFileSync(new URL("../../../../../package.json", import.meta.url), "utf8");
  expect(JSON.parse(manifest).dependencies.undici).toMatch(/^[\d.]+ - \d+\.\d+\.\d+$/);
});
