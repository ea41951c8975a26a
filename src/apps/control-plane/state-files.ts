import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { CORRUPT_FILE_PHRASE } from "../../shared/core/problem-phrases.ts";
import {
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../shared/files/checksummed.ts";
import type { FileFormat } from "../../shared/files/formats.ts";
import { errorCode, storageFailedError } from "../../shared/files/storage-error.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { RetriedSave } from "../../shared/timing/retried-save.ts";
import { backgroundTimers } from "../../shared/timing/system-clock.ts";
import type { PersistedDocument } from "./saved-body.ts";

export class StateFiles {
  readonly #stateDir: string;
  readonly #log: Log;
  readonly #timers: Pick<Clock, "after">;
  readonly #damaged: string[] = [];
  readonly #files: RetriedSave[] = [];

  constructor(stateDir: string, log: Log, timers = backgroundTimers) {
    this.#stateDir = stateDir;
    this.#log = log;
    this.#timers = timers;
  }

  get problems(): string[] {
    return [...this.#damaged, ...this.#files.flatMap(({ failure }) => failure?.message ?? [])];
  }

  /** Reports a file that was set aside, until the process ends. */
  reportDamage(problem: string): void {
    this.#log.warn({}, problem);
    this.#damaged.push(problem);
  }

  /** The result's `load` sets a damaged file aside, and throws STORAGE_FAILED for an unreadable one. */
  document(name: string, format: FileFormat): PersistedDocument {
    const path = join(this.#stateDir, name);
    let latest: Uint8Array = new Uint8Array();
    const write = (): Promise<void> => writeChecksummed(path, format, [latest]);
    const file = new RetriedSave(this.#timers, write, () => undefined);
    this.#files.push(file);
    const save = async (body: Uint8Array): Promise<void> => {
      latest = body;
      await file.save();
      if (file.failure !== undefined) throw file.failure;
    };
    return {
      load: () => {
        const file = readChecksummed(path, format);
        if (file.kind === "corrupt") {
          this.reportDamage(
            `${path} cannot be used: ${file.reason}; ${CORRUPT_FILE_PHRASE} ${setAsideCorruptFile(path)}`,
          );
        }
        return file.kind === "ok" ? file.body : undefined;
      },
      save,
    };
  }

  /** Reads the named files, skipping missing ones. @throws MeshError STORAGE_FAILED */
  async copy(names: readonly string[]): Promise<Map<string, Uint8Array>> {
    const files = new Map<string, Uint8Array>();
    for (const name of names) {
      const path = join(this.#stateDir, name);
      try {
        files.set(name, await readFile(path));
      } catch (error) {
        if (errorCode(error) !== "ENOENT") throw storageFailedError("read", path, error);
      }
    }
    return files;
  }
}
