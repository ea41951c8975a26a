import { pause } from "../../shared/timing/pause.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";

/** Runs `step` repeatedly, with a pause, until Ctrl-C. Errors from `step` propagate. @returns the exit code */
export async function repeatUntilStopped(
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
