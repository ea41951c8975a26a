import { existsSync, rmdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { hash64 } from "../../../../shared/core/hash.ts";
import { portOf } from "../../../../shared/core/host-port.ts";
import { isFolderLockedError, lockFolder } from "../../../../shared/files/folder-lock.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import type { Log } from "../../../../shared/log/log.ts";

/** The interval at which an agent checks whether another agent that uses the same files has exited. */
const RETRY_MS = 1_000;

/** The directory for the files that an agent derives from its settings: the endpoint cache and the hosts file. */
export interface CacheDirectory {
  readonly path: string;
  /** False while another agent with the same id or address writes these files. */
  mayWrite(): boolean;
}

/** Distinguishes agents that share a state directory and have no configured id. */
export interface AgentDirectoryKey {
  /** The agent's main port, as configured. */
  readonly address: string;
  /** The name of the command that the agent runs. */
  readonly program?: string | undefined;
}

/** A state directory that this process has locked until `release`. */
export interface ClaimedDirectory extends CacheDirectory {
  /** Whether another process with the same id or address still runs on these files. */
  hasPredecessor(): boolean;
  release(): void;
}

/**
 * Chooses where an agent keeps its files, so that agents sharing a state directory do not overwrite each other's files.
 * The first agent uses the directory itself. An agent that starts while the first is running gets a subdirectory, and
 * keeps it across restarts. A second process with the same id or address only reads the files, unless it takes over.
 */
export function claimStateDirectory(
  stateDir: string,
  { id, takeOver }: { readonly id: string; readonly takeOver: boolean },
  { address, program = "" }: AgentDirectoryKey,
  log: Log,
): ClaimedDirectory {
  const digest = hash64(id || `${address} ${program}`).toString(16);
  const portLock = `agent-port-${hash64(address).toString(16)}.lock`;
  const subdirectory = join(stateDir, "agents", digest);
  const releases = new Map<string, () => void>();
  const lock = (file: string): boolean => {
    try {
      makeFolder(stateDir);
      releases.getOrInsertComputed(file, () => lockFolder(stateDir, file));
      return true;
    } catch (error) {
      // Fails only if another process holds the lock. For a read-only directory, later writes report the error.
      return !isFolderLockedError(error);
    }
  };
  let hasName = lock(`agent-${digest}.lock`);
  // A process that takes over the running agent's port is that agent's successor, even with a new id.
  const isSuccessor = !lock(portLock) && takeOver;
  const isFirst = !existsSync(subdirectory) && (!hasName || lock("agent.lock") || isSuccessor);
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
    const hasDirectory = hasName && (!isFirst || lock("agent.lock"));
    if (hasDirectory && lock(portLock)) clearInterval(retry);
  }, RETRY_MS).unref();
  return {
    path,
    mayWrite: () => hasName || takeOver,
    hasPredecessor: () =>
      !lock(`agent-${digest}.lock`) || (portOf(address) !== 0 && !lock(portLock)),
    release() {
      clearInterval(retry);
      for (const release of releases.values()) release();
      if (!isFirst) removeIfEmpty(subdirectory);
    },
  };
}

/** The absolute path of the hosts file for applications that the agent does not start itself. */
export function hostsPathIn({ path }: CacheDirectory): string {
  return resolve(path, "hosts");
}

/** Whether this run or an earlier one has written a hosts file. */
export function hasHostsFile(cache: CacheDirectory): boolean {
  return existsSync(hostsPathIn(cache));
}

/** Removes an empty subdirectory. Otherwise an agent that failed to start would keep using it after a restart. */
function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // The folder contains the agent's files, or was never created.
  }
}
