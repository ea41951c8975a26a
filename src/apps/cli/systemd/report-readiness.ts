import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { CliContext } from "../context.ts";
import { printable } from "../table.ts";

const POLL_MS = 250;

/** The retry delay is long, because each attempt starts a process and logs a line. */
const RETRY_MS = 10_000;

/** systemd discards a notification of more than 4,096 bytes. */
const MAX_STATUS_CHARACTERS = 500;

/** Notifies systemd of the reasons why the program is not ready, and then of its readiness. Never rejects. */
export async function reportReadiness(
  { systemd: { notify }, clock, terminal }: CliContext,
  whyNotReady: () => readonly string[],
  signal: AbortSignal,
): Promise<void> {
  let reported = "";
  while (notify !== undefined && !signal.aborted) {
    const reasons = whyNotReady();
    const status = printable(reasons.join("; ")).slice(0, MAX_STATUS_CHARACTERS);
    let pauseMs = POLL_MS;
    try {
      if (reasons.length === 0) return await notify(["READY=1", "STATUS="]);
      if (status !== reported) await notify([`STATUS=Not ready: ${status}`]);
      reported = status;
    } catch (error) {
      terminal.say(`weir: cannot notify systemd: ${printable(errorMessage(error))}`, "warn");
      pauseMs = RETRY_MS;
    }
    await pause(clock, pauseMs, signal).catch(() => undefined);
  }
}
