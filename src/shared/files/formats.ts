import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import { LaterFormatError } from "../core/later-format.ts";
import { storageFailedError } from "./storage-error.ts";

/** Every file begins with `MAGIC VERSION`, in all releases, so that `head -1` and older releases identify it. */
export interface FileFormat {
  /** The text that identifies the file's format, such as `weir-snapshot`. */
  readonly magic: string;
  /**
   * The latest version. It increases when older releases cannot read the body. A new version is written only once a
   * feature in use requires it (test/compat/README.md).
   */
  readonly version: number;
}

export const SNAPSHOT_FILE: FileFormat = { magic: "weir-snapshot", version: 1 };
/** Other replicas' instances. Holds the time of writing, then length-prefixed replication messages. */
export const PEER_INSTANCES_FILE: FileFormat = { magic: "weir-peer-copies", version: 1 };
export const JOURNAL_FILE: FileFormat = { magic: "weir-journal", version: 1 };
/**
 * Resources and their latest revisions, as JSON. Version 1 has only `balancing` policies. Versions 2 to 8 share one
 * layout, and each marks an access restriction that earlier releases would ignore: version 8 a MeshAccess, or `grpc` in
 * an Access. Version 9 adds a journal of later changes, and is replaced by version 7 or 8 at a clean stop.
 */
export const POLICY_FILE: FileFormat = { magic: "weir-policies", version: 9 };
export const ALARMS_FILE: FileFormat = { magic: "weir-alarms", version: 1 };
export const CONSUL_FILE: FileFormat = { magic: "weir-consul", version: 1 };
/** The CA's state as JSON, signed by the root. The root's key is stored only in encrypted form. */
export const AUTHORITY_FILE: FileFormat = { magic: "weir-authority", version: 1 };
/** A member's key, certificates and trust configuration, as JSON. */
export const IDENTITY_FILE: FileFormat = { magic: "weir-identity", version: 1 };
/**
 * An agent's saved endpoints. Version 1 lacks the replicas' replication positions. Version 3 adds a journal of later
 * changes, and is replaced by version 2 at a clean stop.
 */
export const ENDPOINTS_FILE: FileFormat = { magic: "weir-last-known-good", version: 3 };
/** The key and URL of a gateway's account at a certificate authority, as JSON. */
export const ACME_ACCOUNT_FILE: FileFormat = { magic: "weir-acme-account", version: 1 };
/** A host's certificate and key, pending ACME order and last failure, as JSON. */
export const ACME_HOST_FILE: FileFormat = { magic: "weir-acme-host", version: 1 };

/** The public keys of one issuer of tokens, with the time of their download, as JSON. */
export const KEY_SET_FILE: FileFormat = { magic: "weir-key-set", version: 1 };

/** The application ports that an agent has closed to other machines, as JSON. */
export const CLOSED_PORTS_FILE: FileFormat = { magic: "weir-closed-ports", version: 1 };

/** The subnet of a Docker agent and the address of each service in it, as JSON. */
export const DOCKER_ADDRESSES_FILE: FileFormat = { magic: "weir-docker-addresses", version: 1 };
/** The Weir labels and stop signals of the images of a Docker agent's containers, as JSON. */
export const DOCKER_IMAGES_FILE: FileFormat = { magic: "weir-docker-images", version: 1 };
/** The ports that the containers of each service have opened without listing them, as JSON. */
export const DOCKER_PORTS_FILE: FileFormat = { magic: "weir-docker-ports", version: 1 };
/** The registrations of a Docker agent's containers, as JSON. */
export const DOCKER_REGISTRATIONS_FILE: FileFormat = {
  magic: "weir-docker-registrations",
  version: 1,
};

const SERVER_FILES: readonly (readonly [RegExp, FileFormat])[] = [
  [/^snapshot$/, SNAPSHOT_FILE],
  [/^peer-copies$/, PEER_INSTANCES_FILE],
  [/^journal-\d{8}\.log$/, JOURNAL_FILE],
  [/^policies(-last-good)?$/, POLICY_FILE],
  [/^alarms$/, ALARMS_FILE],
  [/^consul$/, CONSUL_FILE],
  [/^authority$/, AUTHORITY_FILE],
];

export function formatOfServerFile(name: string): FileFormat | undefined {
  return SERVER_FILES.find(([pattern]) => pattern.test(name))?.[1];
}

/** The number of bytes that always covers a file's magic string and version. */
const HEAD_BYTES = 64;

/**
 * @param start the first bytes of the file
 * @returns the version, or `undefined` for another kind of file.
 * @throws LaterFormatError
 */
export function readFileFormatVersion(
  path: string,
  format: FileFormat,
  start: Buffer,
): number | undefined {
  const head = start.toString("latin1", 0, HEAD_BYTES);
  const [, magic, digits] = /^(\S+) ([1-9]\d{0,8})\s/.exec(head) ?? [];
  if (magic !== format.magic) return undefined;
  const version = Number(digits);
  if (version <= format.version) return version;
  const remedy = "move the file away to continue without its content";
  throw new LaterFormatError(path, version, format.version, remedy);
}

/** Rejects a file from a later release. Ignores missing and unreadable files. @throws LaterFormatError */
export function assertSupportedFileVersion(path: string, format: FileFormat): void {
  const start = Buffer.alloc(HEAD_BYTES);
  try {
    const file = openSync(path, "r");
    try {
      readSync(file, start);
    } finally {
      closeSync(file);
    }
  } catch {
    return;
  }
  readFileFormatVersion(path, format, start);
}

/**
 * Rejects a state directory that contains files from a later release. Call before changing the directory.
 *
 * @throws LaterFormatError, or MeshError STORAGE_FAILED when it cannot be listed.
 */
export function assertSupportedStateDir(stateDir: string): void {
  let names: string[];
  try {
    names = readdirSync(stateDir);
  } catch (error) {
    throw storageFailedError("list", stateDir, error);
  }
  for (const name of names) {
    const format = formatOfServerFile(name);
    if (format !== undefined) assertSupportedFileVersion(join(stateDir, name), format);
  }
}
