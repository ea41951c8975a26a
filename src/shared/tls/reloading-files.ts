import { statSync } from "node:fs";
import { errorMessage } from "../core/mesh-error.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../timing/clock.ts";

/** The interval for polling files for changes. A poll takes microseconds, and file events miss swapped symlinks. */
export const FILE_POLL_MS = 1_000;

/** Warn only after this many failed checks, because files that are replaced one by one mismatch for a moment. */
const CHECKS_BEFORE_WARNING = 2;

export interface ReloadingFilesOptions<T> {
  readonly paths: readonly string[];
  /** @throws MeshError when the files cannot be used. */
  readonly read: () => T;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The content of some files, read again when they change. An unusable replacement is reported once, and the
 * last good content stays in use. Symbolic links are followed, so swapping one counts as a change.
 */
export class ReloadingFiles<T> {
  readonly #options: ReloadingFilesOptions<T>;
  readonly #listeners = new Set<() => void>();
  #value: T;
  #seen: string;
  /** The fingerprint of the files if they are unusable; `""` if they are valid. */
  #broken = "";
  #brokenChecks = 0;
  #cancel: () => void = () => undefined;

  /** @throws MeshError when the files cannot be used at the start. */
  constructor(options: ReloadingFilesOptions<T>) {
    this.#options = options;
    this.#seen = fingerprint(options.paths);
    this.#value = options.read();
  }

  /** The last good content. */
  get value(): T {
    return this.#value;
  }

  /** Checks for changes every second until `stop`. */
  watch(afterCheck: () => void = () => undefined): void {
    this.#cancel = this.#options.clock.after(FILE_POLL_MS, () => {
      this.check();
      afterCheck();
      this.watch(afterCheck);
    });
  }

  stop(): void {
    this.#cancel();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Reads the files again if they changed. Problems are logged. */
  check(): void {
    const now = fingerprint(this.#options.paths);
    if (now === this.#seen && this.#broken === "") return;
    try {
      this.#readAgain(now);
    } catch (error) {
      this.#keepLastGood(now, error);
    }
  }

  /** Reads the files again. @throws MeshError when they cannot be used; the last good content stays. */
  reload(): void {
    this.#readAgain(fingerprint(this.#options.paths));
  }

  #readAgain(now: string): void {
    const value = this.#options.read();
    // The files changed while they were read, so the content may not match; the next check reads again.
    const isTorn = fingerprint(this.#options.paths) !== now;
    if (isTorn) this.#broken = now;
    if (isTorn) return;
    this.#seen = now;
    this.#broken = "";
    this.#brokenChecks = 0;
    this.#value = value;
    this.#options.log.info({ files: this.#options.paths }, "replaced files are in use");
    for (const listener of this.#listeners) listener();
  }

  #keepLastGood(now: string, error: unknown): void {
    this.#brokenChecks = this.#broken === now ? this.#brokenChecks + 1 : 1;
    this.#broken = now;
    this.#seen = now;
    if (this.#brokenChecks !== CHECKS_BEFORE_WARNING) return;
    const problem = errorMessage(error);
    const { log, paths } = this.#options;
    log.error({ files: paths, problem }, "replaced files cannot be used; the last good ones stay");
  }
}

/** Changes when a path leads to another file, or when its file is written. */
function fingerprint(paths: readonly string[]): string {
  return paths.map(stateOf).join(" ");
}

function stateOf(path: string): string {
  try {
    const { ino, size, mtimeNs, ctimeNs } = statSync(path, { bigint: true });
    return `${ino}:${size}:${mtimeNs}:${ctimeNs}`;
  } catch {
    // The error is reported later, when the file is read.
    return "unreadable";
  }
}
