import { globSync } from "node:fs";
import { matchesGlob } from "node:path";
import { expect, test } from "vitest";
import { PROJECTS } from "./test-projects.ts";
import { repositoryFile } from "./text-fences.ts";

test("every test file belongs to exactly one project", () => {
  const files = globSync("{src,test,bench,scripts}/**/*.test.ts", { cwd: repositoryFile(".") });
  expect(files).toContain("test/support/test-projects.test.ts");
  const strays = files.filter((file) => {
    const matches = (pattern: string) => matchesGlob(file, pattern);
    const projects = Object.values(PROJECTS).filter(
      ({ include, exclude }) => include.some(matches) && !exclude.some(matches),
    );
    return projects.length !== 1;
  });
  expect(strays).toEqual([]);
});
