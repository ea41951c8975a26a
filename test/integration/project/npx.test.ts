/** Weir's package is `weir-mesh`. The registry's package `weir` is unrelated, and npx fetches it outside the clone. */
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const PAGES = globSync(
  ["*.md", "{docs,src,test,bench,proto,packaging,examples,scripts,clients}/**/*.md"],
  { exclude: ["**/node_modules/**", "test/compat/fixtures/**", "CHANGELOG.md"] },
);

/** The pages that a reader follows in the clone. */
const IN_THE_CLONE = ["CONTRIBUTING.md", "README.md", "docs/start/installing.md"];

const FETCHES_WEIR = /\b(npx|npm (exec|install|i))( +-\S*)* +weir(?![\w-])/;
const WARNING = /outside\s+the\s+clone,\s+`npx\s+weir`[^.]+unrelated\s+package/i;

const read = (page: string) => readFileSync(page, "utf8");

test.each([
  ["npx weir agent", true],
  ["npx -y weir@latest", true],
  ["npm install --global weir", true],
  ["npm install weir-mesh", false],
  ["npx vitest run", false],
])("whether %j can fetch the unrelated package: %s", (command, fetches) => {
  expect(FETCHES_WEIR.test(command)).toBe(fetches);
});

test("only pages that are followed in the clone run weir through npx", () => {
  const pages = PAGES.filter((page) => FETCHES_WEIR.test(read(page)));
  expect(pages.filter((page) => !IN_THE_CLONE.includes(page))).toEqual([]);
});

test.each(IN_THE_CLONE)(
  "each section of %s that uses npx warns about the other package",
  (page) => {
    const unwarned = read(page)
      .split(/^(?=## )/m)
      .filter((section) => FETCHES_WEIR.test(section) && !WARNING.test(section));
    expect(unwarned.map((section) => section.split("\n")[0])).toEqual([]);
  },
);
