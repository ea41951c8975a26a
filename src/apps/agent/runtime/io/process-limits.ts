import type { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { reserveOpenFiles } from "../../../../shared/process/open-files.ts";
import { limitHeapGrowth, releaseStartMemory } from "../../../../shared/process/release-memory.ts";

/** Sets the memory and file limits of the process. Must be called after startup has completed. */
export function applyProcessLimits({
  log,
  admission,
}: {
  readonly log: Log;
  readonly admission: AdmissionQueues;
}): void {
  releaseStartMemory();
  limitHeapGrowth(admission);
  reserveOpenFiles(log);
}
