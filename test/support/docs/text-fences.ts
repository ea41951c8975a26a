import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The absolute path of a file in the repository. */
export function repositoryFile(path: string): string {
  return fileURLToPath(new URL(`../../../${path}`, import.meta.url));
}

/** All shell code blocks of a Markdown file, in order. */
export function shellCommandsIn(path: string): string[] {
  const text = readFileSync(repositoryFile(path), "utf8");
  return [...text.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, code = ""]) => code);
}

/**
 * The code block after each `<!-- KIND: NAME -->` of a Markdown file, by name, so that tests run exactly what
 * readers see.
 */
export function markedCodeBlocksIn(path: string, kind: string): ReadonlyMap<string, string> {
  const text = readFileSync(repositoryFile(path), "utf8");
  const pattern = new RegExp(
    `^<!-- ${kind}: (\\S+) -->\\n+\`\`\`\\w*\\n([\\s\\S]*?)^\`\`\`$`,
    "gm",
  );
  return new Map([...text.matchAll(pattern)].map(([, name = "", code = ""]) => [name, code]));
}
