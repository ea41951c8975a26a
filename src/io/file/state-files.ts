import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { SET_ASIDE } from "../../core/model/problem-phrases.ts";
import type { Log } from "../../ports/log.ts";
import type { SavedBody } from "../../ports/saved-body.ts";
import { readChecksummed, setAside, writeChecksummed } from "./checksummed.ts";
import type { FileFormat } from "./formats.ts";
import { errorCode, storageFailed } from "./storage-error.ts";

/** The documents that features keep in a server's state directory, and what went wrong with them. */
export class StateFiles {
  readonly #stateDir: string;
  readonly #log: Log;
  readonly #retryMs: number;
  readonly #damaged: string[] = [];
  /** Why the last write of a file failed, by its name. */
  readonly #unwritten = new Map<string, string>();

  constructor(stateDir: string, log: Log, retryMs = 5_000) {
    this.#stateDir = stateDir;
    this.#log = log;
    this.#retryMs = retryMs;
  }

  get problems(): string[] {
    return [...this.#damaged, ...this.#unwritten.values()];
  }

  /** Reports a file that was set aside, until the process ends. */
  reportDamage(problem: string): void {
    this.#log.warn({}, problem);
    this.#damaged.push(problem);
  }

  /** A damaged file is set aside. `load` throws MeshError STORAGE_FAILED for one that cannot be read, which a save would replace. */
  document(name: string, format: FileFormat): SavedBody {
    const path = join(this.#stateDir, name);
    let last: Promise<unknown> = Promise.resolve();
    let latest: Uint8Array | undefined;
    const save = (body: Uint8Array): Promise<void> => {
      latest = body;
      // Two writes of one file must not overlap.
      const saved = last.then(() => writeChecksummed(path, format, [body]));
      last = saved.then(
        () => this.#unwritten.delete(name),
        (error: Error) => {
          this.#unwritten.set(name, error.message);
          // Its owner saves only changes, so the problem would outlast its cause.
          setTimeout(
            () => latest === body && save(body).catch(() => undefined),
            this.#retryMs,
          ).unref();
        },
      );
      return saved;
    };
    return {
      load: () => {
        const file = readChecksummed(path, format);
        if (file.kind === "corrupt") {
          this.reportDamage(
            `${path} cannot be used: ${file.reason}; ${SET_ASIDE} ${setAside(path)}`,
          );
        }
        return file.kind === "ok" ? file.body : undefined;
      },
      save,
    };
  }

  /** Those of the files that exist. @throws MeshError STORAGE_FAILED */
  async copy(names: readonly string[]): Promise<Map<string, Uint8Array>> {
    const files = new Map<string, Uint8Array>();
    for (const name of names) {
      const path = join(this.#stateDir, name);
      try {
        files.set(name, await readFile(path));
      } catch (error) {
        if (errorCode(error) !== "ENOENT") throw storageFailed("read", path, error);
      }
    }
    return files;
  }
}
