import { createHash, randomUUID } from "node:crypto";
import { join } from "node:path";
import { replaceFile } from "../../shared/files/atomic-file.ts";
import { checksummedBytes, readChecksummed } from "../../shared/files/checksummed.ts";
import { assertSupportedFileVersion, KEY_SET_FILE } from "../../shared/files/formats.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import type { JwtKeyProvider, SavedKeySet } from "./filter-dependencies.ts";

/** Caches each URL's signing keys on disk, for startup while the key server is down. An agent's workers share the files. */
export function createKeySetFileCache(stateDir: string): Pick<JwtKeyProvider, "load" | "save"> {
  const folder = join(stateDir, "signing-keys");
  const pathOf = (uri: string) => join(folder, createHash("sha256").update(uri).digest("hex"));
  return {
    load(uri) {
      try {
        const file = readChecksummed(pathOf(uri), KEY_SET_FILE);
        return file.kind === "ok" ? (JSON.parse(file.body.toString()) as SavedKeySet) : undefined;
      } catch {
        // The file is only a cache. The next download reports an error if it cannot replace the file.
        return undefined;
      }
    },
    async save(uri, keySet) {
      const path = pathOf(uri);
      const bytes = await checksummedBytes(KEY_SET_FILE, [
        Buffer.from(JSON.stringify({ uri, ...keySet })),
      ]);
      makeFolder(folder);
      assertSupportedFileVersion(path, KEY_SET_FILE);
      await replaceFile(path, (file) => file.writeFile(bytes), `${path}.${randomUUID()}.tmp`);
    },
  };
}
