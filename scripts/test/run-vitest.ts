import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { constants, setPriority, tmpdir } from "node:os";
import { join } from "node:path";
import type { TestEvent } from "./results.ts";
import { stopTree } from "./stop-tree.ts";

const ROOT = join(import.meta.dirname, "../..");
const VITEST = join(ROOT, "node_modules/vitest/vitest.mjs");

const READ_EVENTS_MS = 250;

/** Enough of vitest's output to explain a failure that belongs to no test, such as a broken configuration. */
const KEPT_OUTPUT_LINES = 25;

export interface VitestOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Whether vitest and its workers get the lowest CPU priority. */
  readonly isBackground?: boolean;
  /** Stops vitest, and the processes that it has started. */
  readonly signal?: AbortSignal;
  readonly onEvent: (event: TestEvent) => void;
  /** Receives the output of vitest and of the programs that the tests run in its workers. */
  readonly onOutput?: (text: string) => void;
}

/** Runs vitest to its end. An exit code that no failed test explains is reported as a failure too. */
export async function runVitest(
  args: readonly string[],
  { env, isBackground, signal, onEvent, onOutput }: VitestOptions,
): Promise<void> {
  const folder = mkdtempSync(join(env["TMPDIR"] ?? tmpdir(), "weir-events-"));
  const eventsPath = join(folder, "events");
  writeFileSync(eventsPath, "");
  let readCount = 0;
  let hasFailure = false;
  const readEvents = (): void => {
    const lines = readFileSync(eventsPath, "utf8").split("\n").slice(readCount, -1);
    readCount += lines.length;
    for (const event of lines.map((line) => JSON.parse(line) as TestEvent)) {
      hasFailure ||= event.type === "failed";
      onEvent(event);
    }
  };
  // A forgotten `.only` would hide the other tests of its file.
  const child = spawn(process.execPath, [VITEST, "run", "--allowOnly=false", ...args], {
    cwd: ROOT,
    env: { ...env, WEIR_TEST_EVENTS: eventsPath },
    stdio: ["ignore", "pipe", "pipe"],
  });
  if (isBackground && child.pid !== undefined)
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  let stopped: Promise<void> | undefined;
  const stop = (): void => {
    if (child.pid !== undefined) stopped = stopTree(child.pid);
  };
  signal?.addEventListener("abort", stop);
  let lastLines: string[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      lastLines = [...lastLines, ...text.trimEnd().split("\n")].slice(-KEPT_OUTPUT_LINES);
      onOutput?.(text);
    });
  }
  const reading = setInterval(readEvents, READ_EVENTS_MS);
  const exit = await new Promise((resolve) =>
    child.on("close", (code, killedBy) => resolve(code ?? killedBy)),
  );
  signal?.removeEventListener("abort", stop);
  await stopped;
  clearInterval(reading);
  readEvents();
  rmSync(folder, { recursive: true });
  if (exit !== 0 && !hasFailure && !signal?.aborted)
    onEvent({
      type: "failed",
      file: "",
      name: `vitest ended with ${exit}`,
      cause: lastLines.join("\n"),
    });
}
