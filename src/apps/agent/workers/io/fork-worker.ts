import { fork } from "node:child_process";
import { extname } from "node:path";
import type { ToPrimary, WorkerProcess } from "../messages.ts";

/** The worker's entry file: `main.ts` in the sources, or a sibling file in the bundle. */
const ENTRY = new URL(
  extname(import.meta.url) === ".ts" ? "../main.ts" : "./agent-worker.js",
  import.meta.url,
);

export function forkWorker<Settings>(
  listener: (message: ToPrimary) => void,
): WorkerProcess<Settings> {
  // Detached, so that Ctrl-C reaches only the primary, which drains first.
  const child = fork(ENTRY, [], {
    serialization: "advanced",
    detached: true,
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  child.on("message", listener);
  const ended = new Promise<string>((resolve) => {
    child.on("error", ({ message }) => child.pid === undefined && resolve(message));
    child.once("close", (code, signal) => resolve(signal ?? `code ${code}`));
  });
  return {
    pid: child.pid ?? 0,
    ended,
    // Send errors are ignored, because the worker may have just exited.
    send: (message) => void child.send?.(message, () => undefined),
    kill: () => void child.kill("SIGKILL"),
  };
}
