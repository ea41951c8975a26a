import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

const FILES = globSync(["*", "{docs,src,test,bench,proto,packaging,examples,scripts}/**"], {
  exclude: ["**/node_modules/**", "test/compat/fixtures/**"],
}).filter((path) => statSync(path).isFile());
const PAGES = FILES.filter((path) => path.endsWith(".md"));

const proseOf = (path: string) =>
  readFileSync(path, "utf8").replaceAll(/^ *```[\s\S]*?^ *```$/gm, "");

/** The anchors that GitHub gives to headings. A repeated heading gets a number. */
function anchorsOf(markdown: string): string[] {
  const slugs = Array.from(markdown.matchAll(/^#+ (.+)$/gm), ([, heading = ""]) =>
    heading
      .replaceAll(/\]\(.*?\)/g, "")
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-"),
  );
  return slugs.map((slug, i) => {
    const earlier = slugs.slice(0, i).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

const ANCHORS = new Map(PAGES.map((page) => [page, anchorsOf(proseOf(page))]));

/** The local link targets of a page, relative to the repository. */
function linksOf(page: string): string[] {
  const links = proseOf(page)
    .replaceAll(/`[^`\n]*`/g, "")
    .matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g);
  return Array.from(links, ([, link = ""]) =>
    link.startsWith("#") ? page + link : join(dirname(page), link),
  );
}

function resolves(link: string): boolean {
  const [path = "", anchor] = link.split("#");
  return anchor === undefined ? existsSync(path) : ANCHORS.get(path)?.includes(anchor) === true;
}

test("the link checker derives heading anchors as GitHub does", () => {
  expect(anchorsOf("# The `a_b` flag, again\n## Limits\n### Limits")).toEqual([
    "the-a_b-flag-again",
    "limits",
    "limits-1",
  ]);
  expect(["README.md#limits", "README.md#none", "NONE.md"].map(resolves)).toEqual([
    true,
    false,
    false,
  ]);
});

test("every link leads to an existing file and heading", () => {
  const broken = PAGES.flatMap((page) =>
    linksOf(page)
      .filter((link) => !resolves(link))
      .map((link) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test("every documentation page named in a message, comment or packaged file exists", () => {
  const broken = FILES.flatMap((path) =>
    (readFileSync(path, "utf8").match(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? [])
      .filter((link) => !resolves(link))
      .map((link) => `${path}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test("the documentation index lists every page of the manual", () => {
  const listed = linksOf("docs/README.md");
  expect(globSync("docs/*/*.md").filter((page) => !listed.includes(page))).toEqual([]);
});
