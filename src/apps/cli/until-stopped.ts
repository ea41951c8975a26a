import { pause } from "../../timing/pause.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";

/** Runs `step`, which may fail, again and again with a pause in between. @returns the exit code, after Ctrl-C */
export async function untilStopped(
  { clock, signals }: CliContext,
  pauseMs: number,
  step: () => Promise<void>,
): Promise<number> {
  await step();
  let isStopped = false;
  const stopped = signals.stop().then(() => {
    isStopped = true;
  });
  for (;;) {
    await Promise.race([stopped, pause(clock, pauseMs)]);
    if (isStopped) return EXIT.interrupted;
    await step();
  }
}
