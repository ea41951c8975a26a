import { join } from "node:path";
import type { z } from "zod";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import {
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../../../shared/files/checksummed.ts";
import type { FileFormat } from "../../../../shared/files/formats.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { CacheDirectory } from "./state-directory.ts";

export interface StateFile<Content> {
  /** What the previous run has saved. */
  readonly saved: Content;
  save(content: Content): Promise<void>;
}

/** @throws MeshError if the file is unreadable or comes from a later release */
export function openJsonFile<Content>(
  cache: CacheDirectory,
  name: string,
  format: FileFormat,
  schema: z.ZodType<Content>,
  log: Log,
): StateFile<Content | undefined> {
  const path = join(cache.path, name);
  const read = readChecksummed(path, format);
  const saved =
    read.kind === "ok"
      ? schema.safeParse(parseJsonOrUndefined(read.body.toString())).data
      : undefined;
  if (read.kind !== "missing" && saved === undefined)
    log.warn(
      { path: setAsideCorruptFile(path) },
      `the file ${name} is damaged, and the agent starts without it`,
    );
  return {
    saved,
    async save(content) {
      if (cache.mayWrite())
        await writeChecksummed(path, format, [Buffer.from(JSON.stringify(content))]);
    },
  };
}
