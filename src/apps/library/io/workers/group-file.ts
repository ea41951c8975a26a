import { createHash, randomUUID } from "node:crypto";
import {
  accessSync,
  constants,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorCodeAndMessage } from "../../../../shared/network/error-text.ts";
import { parseWorkerGroup } from "../../workers/parse-worker-group.ts";
import type { WorkerGroup } from "../../workers/worker-group.ts";
import type { GroupStore } from "../../workers/worker-host.ts";

/** A lock is held for less than a millisecond, so the owner of an older one has been killed or paused. */
const STALE_LOCK_MS = 2_000;

/** Workers rewrite their file every second, so an older file was left by workers that were killed. */
const ABANDONED_MS = 3_600_000;

/** Opens a group's file below the first usable directory of `parents`. @throws Error if there is none */
export function openGroupFile(parents: readonly string[], name: string): GroupStore {
  const problems: string[] = [];
  for (const parent of parents) {
    const folder = join(parent, `weir-workers-${process.geteuid?.() ?? "user"}`);
    try {
      preparePrivateFolder(folder);
      for (const file of readdirSync(folder)) removeIfOlder(join(folder, file), ABANDONED_MS);
      return new GroupFile(join(folder, createHash("sha256").update(name).digest("hex")));
    } catch (error) {
      problems.push(errorCodeAndMessage(error).message);
    }
  }
  throw new Error(`${problems.join("; ")}; set TMPDIR to a writable directory`);
}

/**
 * A writer creates a lock file with a unique name, and proceeds if it then sees no other. It commits by renaming that file
 * to the group's file. Removing a stale lock therefore never removes a newer one, and stops its owner from committing.
 * All calls are synchronous, so that a busy event loop or thread pool never prolongs a lock.
 */
class GroupFile implements GroupStore {
  readonly #path: string;
  /** Restores the file if it is damaged, or a cleaner of temporary files has removed it. */
  #last: WorkerGroup = { workers: [] };

  constructor(path: string) {
    this.#path = path;
  }

  update(change: (group: WorkerGroup) => WorkerGroup): WorkerGroup | undefined {
    preparePrivateFolder(dirname(this.#path));
    const stored = this.#read();
    if (stored !== undefined && JSON.stringify(change(stored)) === JSON.stringify(stored))
      return stored;
    const lock = `${this.#path}.${randomUUID()}`;
    try {
      writeFileSync(lock, "");
      const others = this.#locks().filter((one) => one !== lock);
      for (const other of others) removeIfOlder(other, STALE_LOCK_MS);
      if (others.length > 0) return undefined;
      return this.#commit(lock, change(this.#read() ?? this.#last));
    } catch (error) {
      if (errorCodeAndMessage(error).code === "ENOENT") return undefined;
      throw error;
    } finally {
      rmSync(lock, { force: true });
    }
  }

  #locks(): string[] {
    const folder = dirname(this.#path);
    return readdirSync(folder)
      .filter((name) => name.startsWith(`${basename(this.#path)}.`))
      .map((name) => join(folder, name));
  }

  #read(): WorkerGroup | undefined {
    try {
      const group = parseWorkerGroup(readFileSync(this.#path, "utf8"));
      this.#last = group ?? this.#last;
      return group;
    } catch (error) {
      if (errorCodeAndMessage(error).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Keeps the file of an empty group, because a worker that was hanging would otherwise restore an ended registration. */
  #commit(lock: string, group: WorkerGroup): WorkerGroup {
    // "r+" does not recreate a lock that another worker has removed.
    writeFileSync(lock, JSON.stringify(group), { flag: "r+" });
    renameSync(lock, this.#path);
    this.#last = group;
    return group;
  }
}

/** The parent is open to all users, and the files decide which registration and ports a worker uses. */
function preparePrivateFolder(folder: string): void {
  if (lstatSync(folder, { throwIfNoEntry: false }) === undefined) {
    accessSync(dirname(folder), constants.W_OK);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  }
  const stats = lstatSync(folder);
  const user = process.geteuid?.();
  const isPrivate = user === undefined || (stats.uid === user && (stats.mode & 0o077) === 0);
  if (!stats.isDirectory() || !isPrivate)
    throw new Error(`${folder} is not a private directory of this user`);
}

function removeIfOlder(path: string, ageMs: number): void {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats !== undefined && Math.abs(Date.now() - stats.mtimeMs) > ageMs)
    rmSync(path, { force: true });
}
