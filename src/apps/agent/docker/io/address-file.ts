import { join } from "node:path";
import { z } from "zod";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import {
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../../../shared/files/checksummed.ts";
import { DOCKER_ADDRESSES_FILE } from "../../../../shared/files/formats.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { CacheDirectory } from "../../runtime/io/state-directory.ts";

const contentSchema = z.object({ subnet: z.string(), addresses: z.record(z.string(), z.ipv4()) });

/** Stores the address of each service, because clients keep resolved addresses across a restart of the agent. */
export interface AddressFile {
  /** The addresses that the previous run assigned in the same subnet, by `NAMESPACE/SERVICE`. */
  readonly saved: Readonly<Record<string, string>>;
  save(addresses: Readonly<Record<string, string>>): Promise<void>;
}

/** @throws MeshError if the file is unreadable or comes from a later release */
export function openAddressFile(cache: CacheDirectory, subnet: string, log: Log): AddressFile {
  const path = join(cache.path, "docker-addresses");
  const read = readChecksummed(path, DOCKER_ADDRESSES_FILE);
  const content =
    read.kind === "ok"
      ? contentSchema.safeParse(parseJsonOrUndefined(read.body.toString())).data
      : undefined;
  if (read.kind !== "missing" && content === undefined)
    log.warn(
      { path: setAsideCorruptFile(path) },
      "the file of service addresses is damaged, so some addresses may change. Restart the containers that resolve names only once",
    );
  return {
    saved: content?.subnet === subnet ? content.addresses : {},
    async save(addresses) {
      if (cache.mayWrite())
        await writeChecksummed(path, DOCKER_ADDRESSES_FILE, [
          Buffer.from(JSON.stringify({ subnet, addresses })),
        ]);
    },
  };
}
