import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";

test("readTextFile reads standard input to the end, even if the writer is slow", async () => {
  const module = JSON.stringify(new URL("text-file.ts", import.meta.url).href);
  // Access `process.stdin`, as the CLI commands do, because that makes standard input non-blocking.
  const code = `const { readTextFile } = await import(${module}); process.stdin.isTTY; console.error("reading"); console.log(readTextFile(0));`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", code]);
  await once(child.stderr, "data");
  child.stdin.write("early ");
  setTimeout(() => child.stdin.end("late"), 100);
  expect(await text(child.stdout)).toBe("early late\n");
});
