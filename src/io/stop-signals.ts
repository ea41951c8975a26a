import { constants } from "node:os";
import type { StopSignal } from "../core/model/signals.ts";
import { systemClock } from "./system-clock.ts";

/** Under npm, one Ctrl-C arrives twice, from the terminal and from npm. A user's second one takes longer. */
const SAME_SIGNAL_MS = 300;

/** Short, so that the port is free soon for the next program. */
const PARENT_POLL_MS = 250;

/**
 * npx runs a program in a shell and passes signals only to that shell. `npx weir server & kill $!` ends both,
 * but the program receives no signal, so it ends when its shell has ended.
 */
function untilShellOfNpxEnds(ended: () => void): void {
  const shell = process.ppid;
  const poll = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(poll);
    ended();
  }, PARENT_POLL_MS).unref();
}

/**
 * Resolves at the first of these signals; a second one ends the process at once, with 128 + its number.
 *
 * @param isRunByNpx whether the parent process is a shell of npx.
 */
export function stopSignal(
  signals: readonly StopSignal[],
  isRunByNpx = false,
): Promise<StopSignal> {
  return new Promise((resolve) => {
    if (isRunByNpx) untilShellOfNpxEnds(() => resolve("SIGTERM"));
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
