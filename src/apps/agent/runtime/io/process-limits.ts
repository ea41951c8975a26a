import type { Admission } from "../../../../io/listener/admission.ts";
import { reserveOpenFiles } from "../../../../io/open-files.ts";
import { limitHeapGrowth, releaseStartMemory } from "../../../../io/release-memory.ts";
import type { Log } from "../../../../ports/log.ts";

/** Sets the memory and file limits of the process. Call it when the start is complete. */
export function applyProcessLimits({
  log,
  admission,
}: {
  readonly log: Log;
  readonly admission: Admission;
}): void {
  releaseStartMemory();
  limitHeapGrowth(admission);
  reserveOpenFiles(log);
}
