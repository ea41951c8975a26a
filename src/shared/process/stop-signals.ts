import { constants } from "node:os";
import type { StopSignal } from "../core/signals.ts";
import { systemClock } from "../timing/system-clock.ts";

/** Signals within this time count as one: under npm, a single Ctrl-C arrives from both the terminal and npm. */
const SAME_SIGNAL_MS = 300;

/** How often to check whether npx's shell has exited. Short, so that the port is released quickly. */
const PARENT_POLL_MS = 250;

/**
 * Calls `ended` when the parent shell exits. npx forwards signals only to its shell, so `npx weir server & kill $!`
 * kills npx and the shell without signalling this process.
 */
function watchNpxShellExit(ended: () => void): void {
  const shell = process.ppid;
  const poll = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(poll);
    ended();
  }, PARENT_POLL_MS).unref();
}

/**
 * Resolves on the first of these signals. A second signal exits immediately, with 128 + the signal number.
 * @param isRunByNpx whether the parent process is a shell that npx started.
 */
export function waitForStopSignal(
  signals: readonly StopSignal[],
  isRunByNpx = false,
): Promise<StopSignal> {
  return new Promise((resolve) => {
    if (isRunByNpx) watchNpxShellExit(() => resolve("SIGTERM"));
    let askedAtMs: number | undefined;
    for (const signal of signals) {
      process.on(signal, () => {
        const nowMs = systemClock.nowMs();
        askedAtMs ??= nowMs;
        if (nowMs - askedAtMs > SAME_SIGNAL_MS) process.exit(128 + constants.signals[signal]);
        resolve(signal);
      });
    }
  });
}
