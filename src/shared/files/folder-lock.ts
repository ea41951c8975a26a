import { randomUUID } from "node:crypto";
import {
  linkSync,
  lstatSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { MeshError } from "../core/mesh-error.ts";
import { inheritOwner } from "./inherit-owner.ts";
import { errorCode, storageFailedError } from "./storage-error.ts";
import { readOrEmpty } from "./text-file.ts";

/** The process that holds a folder, as JSON in the lock file. */
interface Holder {
  readonly pid: number;
  /** The holder's start time as the kernel reports it; `""` if unavailable. */
  readonly started: string;
  /** Distinguishes processes with the same pid; in containers each has pid 1. */
  readonly token: string;
  /** The holder's user id. Missing in locks written by earlier releases. */
  readonly uid: number | undefined;
}

/** Each attempt removes one stale lock; needing more means that another program writes here. */
const MAX_ATTEMPTS = 3;

const TOKEN = randomUUID().slice(-12);

const NO_SPACE = ["ENOSPC", "EDQUOT", "EFBIG"];

/**
 * Locks a folder for this process. A lock that a dead process left behind is replaced. Processes on other
 * machines or in other containers are not detected, so they must not share the folder.
 *
 * @param name of the lock file
 * @returns a function that releases the lock.
 * @throws MeshError STORAGE_FAILED when another live process holds it.
 */
export function lockFolder(folder: string, name = "lock"): () => void {
  const path = join(folder, name);
  const own: Holder = {
    pid: process.pid,
    started: startOf(process.pid),
    token: TOKEN,
    uid: process.getuid?.(),
  };
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    if (create(path, own)) return () => release(path);
    const holder = readHolder(path);
    if (holder !== undefined && isAlive(holder)) throw inUse(folder, path, holder.pid);
    removeStale(path, holder);
  }
  throw inUse(folder, path, readHolder(path)?.pid ?? 0);
}

export function isFolderLockedError(error: unknown): boolean {
  return error instanceof MeshError && error.detail.info?.["pid"] !== undefined;
}

function create(path: string, own: Holder): boolean {
  try {
    writeFileSync(path, JSON.stringify(own), { flag: "wx", mode: 0o600 });
    inheritOwner(path);
    return true;
  } catch (error) {
    if (errorCode(error) === "EEXIST") return false;
    if (!NO_SPACE.includes(errorCode(error))) throw storageFailedError("lock", path, error);
  }
  try {
    // On a full disk, use a symlink: a target this short is stored in the inode and needs no free block.
    rmSync(path, { force: true });
    symlinkSync(JSON.stringify(fieldsOf(own)), path);
    return true;
  } catch (error) {
    // Proceed without a lock: without a free inode, no other process can lock the folder or write into it.
    if (NO_SPACE.includes(errorCode(error))) return true;
    if (errorCode(error) === "EEXIST") return false;
    throw storageFailedError("lock", path, error);
  }
}

/** `undefined` for a lock file that a crash left incomplete; no process holds it. */
function readHolder(path: string): Holder | undefined {
  try {
    const [pid, started, token, uid] = lstatSync(path).isSymbolicLink()
      ? JSON.parse(readlinkSync(path))
      : fieldsOf(JSON.parse(readFileSync(path, "utf8")));
    return Number.isSafeInteger(pid) && pid > 0 ? { pid, started, token, uid } : undefined;
  } catch {
    return undefined;
  }
}

function fieldsOf({ pid, started, token, uid }: Holder): unknown[] {
  return [pid, started, token, uid];
}

function isAlive({ pid, started, token, uid }: Holder): boolean {
  if (pid === process.pid) return token === TOKEN;
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (errorCode(error) === "ESRCH") return false;
    // Another user's process has the pid, as is likely after a power failure, and systemd's ProtectProc may hide it.
    // That process can own the lock only if the lock was taken by another user, for example under sudo.
    const wasOtherUser = uid !== undefined && uid !== process.getuid?.();
    if (started !== "" && !wasOtherUser) return startOf(pid) === started;
  }
  const now = startOf(pid);
  return now === "" || started === "" || now === started;
}

/** Returns a process's start time: field 22 of `/proc/PID/stat`, after a name that may contain spaces. Source: proc(5). */
function startOf(pid: number): string {
  const stat = readOrEmpty(`/proc/${pid}/stat`);
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // A process that has ended, but that its parent has not reaped, must not match its lock.
  return fields[0] === "Z" ? "ended" : (fields[19] ?? "");
}

/**
 * Removes a stale lock file. Another process may have just replaced the stale file with its own lock, so the file is
 * first moved aside, and is put back if its holder is not `stale`.
 */
function removeStale(path: string, stale: Holder | undefined): void {
  const aside = `${path}.${TOKEN}`;
  try {
    renameSync(path, aside);
    if (readHolder(aside)?.token !== stale?.token) linkSync(aside, path);
  } catch (error) {
    if (!["ENOENT", "EEXIST"].includes(errorCode(error)))
      throw storageFailedError("lock", path, error);
  } finally {
    rmSync(aside, { force: true });
  }
}

function release(path: string): void {
  try {
    if (readHolder(path)?.token === TOKEN) rmSync(path, { force: true });
  } catch {
    // A folder that has become unwritable must not fail the stop. The next process replaces the stale lock.
  }
}

function inUse(folder: string, path: string, pid: number): MeshError {
  const fix = `stop it, give this one another directory, or delete ${path} if that process is not Weir`;
  const message = `${folder} is in use by process ${pid}; ${fix}`;
  return new MeshError("STORAGE_FAILED", message, { info: { path, pid: String(pid) } });
}
