import { globSync } from "node:fs";
import { matchesGlob } from "node:path";
import { expect, test } from "vitest";
import { repositoryFile } from "../docs/text-fences.ts";
import { VITEST_PROJECTS } from "./test-projects.ts";

test("every test file belongs to exactly one vitest project", () => {
  const files = globSync("{src,test,bench,scripts}/**/*.test.ts", { cwd: repositoryFile(".") });
  expect(files).toContain("test/support/harness/test-projects.test.ts");
  const strays = files.filter((file) => {
    const matches = (pattern: string) => matchesGlob(file, pattern);
    const projects = Object.values(VITEST_PROJECTS).filter(
      ({ include, exclude }) => include.some(matches) && !exclude.some(matches),
    );
    return projects.length !== 1;
  });
  expect(strays).toEqual([]);
});
