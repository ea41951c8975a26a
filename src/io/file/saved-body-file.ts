import { LaterFormatError } from "../../core/model/later-format.ts";
import type { Log } from "../../ports/log.ts";
import type { SavedBody } from "../../ports/saved-body.ts";
import { readChecksummed, writeChecksummed } from "./checksummed.ts";
import type { FileFormat } from "./formats.ts";

/** Keeps a document in a file. An unusable one counts as missing, and the log says so. */
export function savedBodyFile(path: string, format: FileFormat, log: Log): SavedBody {
  let last = Promise.resolve();
  return {
    load() {
      try {
        const file = readChecksummed(path, format);
        if (file.kind === "ok") return file.body;
        if (file.kind === "corrupt") log.warn({ path }, `a file is ignored: ${file.reason}`);
      } catch (err) {
        if (err instanceof LaterFormatError) throw err;
        log.warn({ err, path }, "a file cannot be read and is ignored");
      }
      return undefined;
    },
    save(body) {
      // Two writes of one file must not overlap.
      const write = () => writeChecksummed(path, format, [body]);
      const saved = last.then(write);
      last = saved.catch(() => undefined);
      return saved;
    },
  };
}
