import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { replaceFile } from "../../../../shared/files/atomic-file.ts";
import { readChecksummed } from "../../../../shared/files/checksummed.ts";
import { lockFolder } from "../../../../shared/files/folder-lock.ts";
import { AUTHORITY_FILE, formatOfServerFile } from "../../../../shared/files/formats.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import { markRestored } from "../../../../shared/files/restore-mark.ts";
import { errorCode, storageFailedError } from "../../../../shared/files/storage-error.ts";
import {
  replicaKeyIn,
  sealedKeysIn,
} from "../../../control-plane/identity/io/state/authority-backup.ts";
import { KEY_FILE } from "../../../control-plane/identity/io/state/signed-authority.ts";
import type { BackupFolder, Unlocking } from "../backup-folder.ts";

export function openBackupFolder(folder: string): BackupFolder {
  return {
    checkEmpty() {
      if (namesIn(folder).length > 0) throw refusal(`${folder} is not empty; name a new folder`);
    },
    async save(replicaId, files) {
      const own = join(folder, folderName(replicaId));
      const unknown = [...files.keys()].find((name) => formatOfServerFile(name) === undefined);
      if (unknown !== undefined)
        throw refusal(`the server has the file ${unknown}; use \`weir\` of its release`);
      await write(own, files);
      verified(own);
      const authority = authorityIn(own);
      return authority === undefined ? undefined : operatorsOf(authority);
    },
    async restore(wanted, stateDir, unlocking) {
      const replicaId = chosen(folder, wanted);
      const own = join(folder, folderName(replicaId));
      const files = verified(own);
      const { key, lockedFor } = unlockReplicaKey(own, unlocking);
      if (key !== undefined) files.set(KEY_FILE, Buffer.from(key));
      create(stateDir);
      const unlock = lockFolder(stateDir);
      try {
        const present = namesIn(stateDir).filter((name) => formatOfServerFile(name) !== undefined);
        if (present.length > 0)
          throw refusal(
            `${stateDir} holds state already (${present.join(", ")}); move it away, or name another folder`,
          );
        if (files.has("authority") && files.has("policies-last-good"))
          await markRestored(stateDir, "restored");
        if (files.has("authority")) await markRestored(stateDir, "restored-regions");
        await write(stateDir, files);
      } finally {
        unlock();
      }
      return { replicaId, files: [...files.keys()], ...(lockedFor && { lockedFor }) };
    },
  };
}

function unlockReplicaKey(
  folder: string,
  unlocking: Unlocking | undefined,
): { key?: string; lockedFor?: string[] } {
  const authority = authorityIn(folder);
  if (authority === undefined) return {};
  const key = replicaKeyIn(authority, unlocking?.backupKeys ?? []);
  if (key !== undefined) return { key };
  const lockedFor = operatorsOf(authority);
  if (!unlocking?.isRequired || lockedFor.length === 0) return { lockedFor };
  throw refusal(
    `--identity holds no key for this backup, which is encrypted for ${lockedFor.join(", ")}`,
  );
}

function authorityIn(folder: string): string | undefined {
  const file = readChecksummed(join(folder, "authority"), AUTHORITY_FILE);
  return file.kind === "ok" ? file.body.toString() : undefined;
}

function operatorsOf(authority: string): string[] {
  return [...new Set(sealedKeysIn(authority).map(({ name, holder }) => `${name} (${holder})`))];
}

/** Escapes the replica id, which comes from the server, to prevent path traversal. */
function folderName(replicaId: string): string {
  return encodeURIComponent(replicaId).replace(/^\./, "%2E");
}

function chosen(folder: string, wanted: string | undefined): string {
  const ids = namesIn(folder)
    .filter((name) => !name.startsWith("."))
    .map(decodeURIComponent);
  const id = wanted ?? (ids.length === 1 ? ids[0] : undefined);
  if (id !== undefined && ids.includes(id)) return id;
  if (ids.length === 0) throw refusal(`${folder} holds no backup`);
  throw refusal(
    `${folder} holds the replicas ${ids.join(", ")}; name one of them with --replica-id`,
  );
}

function verified(folder: string): Map<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  for (const name of namesIn(folder).filter((one) => !one.startsWith("."))) {
    const path = join(folder, name);
    const format = formatOfServerFile(name);
    if (format === undefined) throw refusal(`${path} is no file of \`weir backup\``);
    const file = readChecksummed(path, format);
    if (file.kind !== "ok")
      throw refusal(
        `${path} is damaged: ${file.kind === "corrupt" ? file.reason : "it is missing"}`,
      );
    files.set(name, readFileSync(path));
  }
  if (files.size === 0) throw refusal(`${folder} holds no backup`);
  // Every replica's backup contains one of these two files.
  if (!files.has("policies") && !files.has("policies-last-good"))
    throw refusal(
      `${folder} is incomplete: the file of resources is missing (policies, or policies-last-good)`,
    );
  return files;
}

async function write(folder: string, files: ReadonlyMap<string, Uint8Array>): Promise<void> {
  create(folder);
  for (const [name, bytes] of files)
    await replaceFile(join(folder, name), (file) => file.writeFile(bytes));
}

function create(folder: string): void {
  try {
    makeFolder(folder);
  } catch (error) {
    throw storageFailedError("create", folder, error);
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw storageFailedError("list", folder, error);
  }
}

function refusal(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}
