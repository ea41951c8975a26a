import { join } from "node:path";
import { replaceFile } from "../../../../../shared/files/atomic-file.ts";
import { readOrEmpty } from "../../../../../shared/files/text-file.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import { RetriedSave } from "../../../../../shared/timing/retried-save.ts";
import { systemClock } from "../../../../../shared/timing/system-clock.ts";
import type { SharedAuthority } from "../state/shared-authority.ts";
import { signRevocationList } from "./receipts.ts";

const FILE = "receipt";

/**
 * Saves revocations that are not yet in the replica's `authority` file, such as those learned from a member during a
 * partition. They are saved as a signed list, so a damaged or outdated file has no effect.
 * @returns a function that stops saving
 */
export function persistRecoveredRevocations(
  shared: SharedAuthority,
  stateDir: string,
  log: Log,
): () => void {
  const path = join(stateDir, FILE);
  shared.recall(readOrEmpty(path));
  let receipt = "";
  const write = (): Promise<void> => replaceFile(path, (file) => file.writeFile(receipt));
  const saved = new RetriedSave(systemClock, write, (error) => log.warn({}, error.message));
  const stop = shared.onChange(() => {
    if (shared.current.authority === shared.signed.authority || shared.whyRevoked !== "") return;
    receipt = signRevocationList(shared.current);
    void saved.save();
  });
  return () => {
    stop();
    void saved.stop();
  };
}
