import { existsSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { hash64 } from "../../../../core/model/hash.ts";
import { isHeldByAnother, lockFolder } from "../../../../io/file/folder-lock.ts";
import { makeFolder } from "../../../../io/file/make-folder.ts";
import type { Log } from "../../../../ports/log.ts";

/** How often an agent checks whether the agent whose files it shares has exited. */
const RETRY_MS = 1_000;

/** The directory for the files that an agent derives from its settings: the endpoint cache and the hosts file. */
export interface CacheDirectory {
  readonly path: string;
  /** False while another agent with the same name writes these files. */
  mayWrite(): boolean;
}

/** A directory that this process has claimed. */
export interface ClaimedDirectory extends CacheDirectory {
  release(): void;
}

/**
 * Chooses where an agent keeps its files, so that agents that share a state directory do not overwrite each other's.
 *
 * The first agent uses the directory itself. An agent that starts while the first is running gets a subdirectory, and keeps
 * it across restarts. A second process with the same name only reads the files, unless it takes over.
 *
 * @param name identifies the agent across restarts
 */
export function claimStateDirectory(
  stateDir: string,
  name: string,
  takeOver: boolean,
  log: Log,
): ClaimedDirectory {
  const digest = hash64(name).toString(16);
  const subdirectory = join(stateDir, "agents", digest);
  const releases = new Map<string, () => void>();
  const lock = (file: string): boolean => {
    try {
      makeFolder(stateDir);
      if (!releases.has(file)) releases.set(file, lockFolder(stateDir, file));
      return true;
    } catch (error) {
      // An agent also runs with a read-only directory, and the writes that fail report the cause.
      return !isHeldByAnother(error);
    }
  };
  let hasName = lock(`agent-${digest}.lock`);
  const isFirst = !existsSync(subdirectory) && (!hasName || lock("agent.lock") || takeOver);
  const path = isFirst ? stateDir : subdirectory;
  const advice = "Give each agent its own --state-dir";
  if (!isFirst)
    log.warn(
      { stateDir, path },
      `another agent uses the state directory, so this agent keeps its files in a subdirectory. ${advice}`,
    );
  if (!hasName && !takeOver)
    log.warn(
      { stateDir },
      `another agent with the same id or address uses the state directory, so this agent does not write to it. ${advice}`,
    );
  const retry = setInterval(() => {
    hasName ||= lock(`agent-${digest}.lock`);
    if (hasName && (!isFirst || lock("agent.lock"))) clearInterval(retry);
  }, RETRY_MS).unref();
  return {
    path,
    mayWrite: () => hasName || takeOver,
    release() {
      clearInterval(retry);
      for (const release of releases.values()) release();
      if (!isFirst) removeIfEmpty(subdirectory);
    },
  };
}

/** A start that failed must not move the agent to a subdirectory for good. */
function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // The folder contains the agent's files, or was never created.
  }
}
